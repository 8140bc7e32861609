/* Each argument names a check. All but `spin` and `exhaust` pass on ordinary Linux. */
#define _GNU_SOURCE
#include <assert.h>
#include <fcntl.h>
#include <linux/io_uring.h>
#include <sched.h>
#include <setjmp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <ucontext.h>
#include <unistd.h>

static volatile int signals;

static volatile long *pages(long count) {
    void *start = mmap(0, count * 4096, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    assert(start != MAP_FAILED);
    return start;
}

/* Writes to every `stride`th page in a scattered order, and reads them all. */
static void fill(long count, long stride) {
    volatile long *table = pages(count * stride);
    for (long i = 0; i < count; i++) table[i * 7919 % count * stride * 512] = i + 1;
    for (long i = 0; i < count; i++) assert(table[i * 7919 % count * stride * 512] == i + 1);
}

static void scattered(void) { fill(1500 * 256, 1); }

/* No two pages can share a mapping of the host, and their blocks exceed the guest's memory. */
static void sparse(void) { fill(70000, 16); }

/* The memory limit of a container is compared with this figure. */
static void measured(void) {
    char text[4096] = "";
    fill(2000, 16);
    assert(read(open("/proc/self/smaps_rollup", O_RDONLY), text, sizeof text - 1) > 0);
    assert(atol(strstr(text, "Pss_Anon:") + strlen("Pss_Anon:")) / 1000 == 8);
}

static void exhaust(void) { fill(3000 * 256, 1); }

/* The files are read only when all are open. */
static void files(void) {
    static FILE *all[1500];
    char name[32];
    for (int i = 0; i < 1500; i++) {
        sprintf(name, "many/%d", i);
        assert((all[i] = fopen(name, "r")));
    }
    for (int i = 0, number; i < 1500; i++) assert(fscanf(all[i], "%d", &number) == 1 && number == i);
}

static void spin(void) {
    while (!signals) sched_yield(); /* the loop */
}

__asm__(".text\n.balign 4096\none: mov $1, %eax\nret\n.balign 4096\n");
extern volatile unsigned char one[];

static void restore(int signal, siginfo_t *info, void *context) {
    signals++;
    ((ucontext_t *)context)->uc_mcontext.gregs[REG_RIP]--;
    one[0] = 0xb8;
}

static void breakpoint(void) {
    sigaction(SIGTRAP, &(struct sigaction){.sa_sigaction = restore, .sa_flags = SA_SIGINFO}, 0);
    mprotect((void *)one, 4096, PROT_READ | PROT_WRITE | PROT_EXEC);
    one[0] = 0xcc;
    assert(((int (*)(void))one)() == 1 && signals == 1);
}

static void smashed(void) {
    int status;
    if (!fork()) __asm__ volatile("movabs $0x4141414141414141, %rsp; push %rax");
    assert(wait(&status) > 0 && WIFSIGNALED(status) && WTERMSIG(status) == SIGBUS);
}

/* Where the fast path maps the kernel: its code, its variables, and the physical memory. */
#define KERNEL 0x7f8000000000
static const long offsets[] = {0x10000, 0x800000, 0x10000000};

static sigjmp_buf before_fault;

static void print_fault(int signal, siginfo_t *info, void *context) {
    greg_t *registers = ((ucontext_t *)context)->uc_mcontext.gregs;
    printf("fault %d at %p, error %lld\n", info->si_code, info->si_addr, registers[REG_ERR]);
    siglongjmp(before_fault, 1);
}

/* Only a process with many system calls gets the fast path. */
static void catch_faults(void) {
    static char stack[65536];
    sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof(stack)}, 0);
    sigaction(SIGSEGV, &(struct sigaction){.sa_sigaction = print_fault, .sa_flags = SA_SIGINFO | SA_ONSTACK}, 0);
    for (int i = 0; i < 100; i++) getppid();
}

static void stray_access(void) {
    catch_faults();
    for (volatile int i = 0; i < 6; i++) {
        volatile char *address = (char *)KERNEL + offsets[i / 2];
        if (sigsetjmp(before_fault, 1)) continue;
        if (i % 2) *address = 1; else (void)*address;
        abort();
    }
}

static void stray_stack(void) {
    catch_faults();
    if (!sigsetjmp(before_fault, 1)) __asm__ volatile("mov %0, %%rsp; push %%rax; ud2" : : "r"(KERNEL + offsets[2]));
}

static void stray_jump(void) {
    catch_faults();
    if (!sigsetjmp(before_fault, 1)) ((void (*)(void))KERNEL + offsets[0])();
}

static long micros(clockid_t clock) {
    struct timespec time;
    clock_gettime(clock, &time);
    return time.tv_sec * 1000000 + time.tv_nsec / 1000;
}

static void tick(void) {
    for (long first = micros(CLOCK_MONOTONIC_COARSE); micros(CLOCK_MONOTONIC_COARSE) == first;) continue;
    for (long first = time(0); time(0) == first;) continue;
    puts("ticked 1.0");
}

static void count_signal(int signal) { signals++; }

static void cpu(void) {
    struct rusage used;
    for (long start = micros(CLOCK_MONOTONIC); micros(CLOCK_MONOTONIC) < start + 200000;) continue;
    getrusage(RUSAGE_SELF, &used);
    assert(used.ru_utime.tv_usec > 100000 && used.ru_utime.tv_usec < 300000);
    for (int rounds = 0; clock() < CLOCKS_PER_SEC / 2; rounds++) {
        assert(rounds < 100000);
        for (volatile int i = 0; i < 50000; i++) continue;
    }
    signal(SIGVTALRM, count_signal);
    setitimer(ITIMER_VIRTUAL, &(struct itimerval){.it_value.tv_usec = 20000}, 0);
    while (!signals) micros(CLOCK_MONOTONIC);
}

/* It computes for long enough to be single-stepped. The JVM saves the flags like this. */
static void flags(void) {
    for (long i = 0; i < 30000000; i++)
        __asm__ volatile("sub $128, %%rsp; pushf; .rept 50; nop; .endr; popf; add $128, %%rsp" ::: "memory", "cc");
}

/* Linux copies the pages of a ring in one batch. Node.js has a ring when it forks. */
static void ring(void) {
    int status, file = syscall(SYS_io_uring_setup, 256, &(struct io_uring_params){0});
    volatile char *entries = mmap(0, 4 * 4096, PROT_READ | PROT_WRITE, MAP_SHARED, file, IORING_OFF_SQES);
    assert(entries != MAP_FAILED);
    for (int page = 0; page < 4; page++) entries[page * 4096] = 1 + page;
    if (!fork()) {
        for (int page = 0; page < 4; page++) assert(entries[page * 4096] == 1 + page);
        _exit(0);
    }
    assert(wait(&status) > 0 && !status);
}

#define CHECK(name) if (!strcmp(*words, #name)) { signals = 0; name(); continue; }

int main(int count, char **words) {
    while (*++words) {
        CHECK(scattered) CHECK(sparse) CHECK(exhaust) CHECK(files) CHECK(spin)
        CHECK(breakpoint) CHECK(smashed) CHECK(tick) CHECK(cpu) CHECK(measured)
        CHECK(stray_access) CHECK(stray_stack) CHECK(stray_jump) CHECK(flags) CHECK(ring)
        abort();
    }
}
