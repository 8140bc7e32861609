// SPDX-License-Identifier: GPL-2.0
/*
 * Exact runs, the host's side: the fast path, on which the kernel runs inside the stub whose program has called it. A
 * system call or page fault is then only a signal, and the host switches processes only when the guest does.
 *
 * The kernel is one coroutine, and all that it usually touches is in the file of the physical memory. A busy stub maps
 * that behind a protection key, at the same address as the *main process*, which chaos has started. To run a program,
 * the kernel suspends itself, and that program's next signal resumes it on the spot.
 *
 * A stub has neither the descriptors nor the private memory of the main process. When the kernel needs them it gets
 * SIGSYS or SIGSEGV, moves to the main process, and repeats the instruction there. Linux notices none of this, so a
 * run is the same on both paths.
 */

#include <cpuid.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include <linux/futex.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/ucontext.h>
#include <as-layout.h>
#include <chaos.h>
#include <chaos_fast.h>
#include <mem.h>
#include <os.h>
#include <stub-data.h>

#define PAGE ((unsigned long)UM_KERN_PAGE_SIZE)
/* Mapping the kernel does not pay for a stub that runs fewer times. */
#define MIN_SLICES 48

extern char _sdata[], __bss_start[], _end[], __tls_start[], __tls_end[];

int chaos_fast_path, chaos_kernel_code = -1;
static unsigned int pkru_offset;
static unsigned long kernel_tls;
static int memory;

/* The stack pointers of the suspended kernel, of the stub in which it runs, and of the main process meanwhile. */
static void *kernel_sp, *stub_sp, *main_sp;
/* Where the kernel runs, and which process continues when it is suspended. NULL is the main process. */
static struct stub_data *volatile here, *volatile next;
static unsigned int main_futex;

/* The main process interrupts the stub that was resumed last, if no new slice begins within the timeout. */
static volatile unsigned long slices;
static volatile int watched_pid;
static unsigned long long slice_timeout;

/* Linux's table of pages. Only the huge pages of it that a stub has needed are in the file, which each fork copies. */
static unsigned long private_start, private_end;
static bool is_shared[CHAOS_MAX_MEMORY / 32 / CHAOS_HUGE_PAGE];

static unsigned int vmalloc_version = 1;

void chaos_swap_stack(void **from, void *to);
asm(".pushsection .text; chaos_swap_stack:\n"
    "	push %rbx; push %rbp; push %r12; push %r13; push %r14; push %r15\n"
    "	mov %rsp, (%rdi); mov %rsi, %rsp\n"
    "	pop %r15; pop %r14; pop %r13; pop %r12; pop %rbp; pop %rbx\n"
    /* uml.lds.S needs an empty function. */
    ".globl chaos_nothing; chaos_nothing: ret\n"
    ".popsection");

/* System calls of a stub and of the main process. They do not set `errno`, which all processes share. */
typedef typeof(chaos_stub_call) host_call;
#define stub_call ((host_call *)(CHAOS_STUB + (unsigned long)chaos_stub_call % PAGE))
#define main_call chaos_stub_call

static unsigned long get_tls(void)
{
	unsigned long base;

	asm volatile("rdfsbase %0" : "=r"(base));
	return base;
}

static void set_tls(unsigned long base)
{
	asm volatile("wrfsbase %0" :: "r"(base) : "memory");
}

/* After this, another process may run the kernel at any time. */
static void wake(host_call *call, struct stub_data *stub)
{
	unsigned int *futex = stub ? &stub->futex : &main_futex;

	chaos_store(*futex, FUTEX_IN_CHILD);
	if (!stub || chaos_load(stub->stub.stub_sleeps))
		call((long)futex, FUTEX_WAKE, 1, 0, 0, 0, SYS_futex);
}

/* What the main process does while the kernel is in a stub. As in chaos_await_stub(), a long slice gets SIGALRM. */
static void watch_slices(void)
{
	for (;;) {
		struct timespec half = { slice_timeout / 2 / 1000000000, slice_timeout / 2 % 1000000000 };
		unsigned long seen = slices, halves = 0;

		main_futex = FUTEX_IN_KERN;
		wake(main_call, next);
		while (chaos_load(main_futex) == FUTEX_IN_KERN) {
			if (main_call((long)&main_futex, FUTEX_WAIT, FUTEX_IN_KERN, (long)&half, 0, 0, SYS_futex) != -ETIMEDOUT)
				continue;
			halves = seen == slices ? halves + 1 : 0;
			seen = slices;
			if (halves >= 2)
				main_call(watched_pid, SIGALRM, 0, 0, 0, 0, SYS_kill);
		}
		here = NULL;
		chaos_swap_stack(&main_sp, kernel_sp);
	}
}

static void suspend_kernel(struct stub_data *successor)
{
	next = successor;
	chaos_swap_stack(&kernel_sp, here ? stub_sp : main_sp);
}

/* Returns in the main process. Calling it before a system call of the host saves a signal. */
void chaos_leave_stub(void)
{
	if (here)
		suspend_kernel(NULL);
}

static bool protect(unsigned long start, unsigned long end, int access)
{
	return !stub_call(start, end - start, access, CHAOS_KEY, 0, 0, SYS_pkey_mprotect);
}

static bool map_in_stub(unsigned long start, unsigned long end, unsigned long place, int access)
{
	return stub_call(start, end - start, PROT_NONE, MAP_SHARED | MAP_FIXED, CHAOS_STUB_MEMORY, place, SYS_mmap) == start &&
	       protect(start, end, access);
}

/* The stub has only mapped the code, so no variable exists at first. */
static void map_kernel(struct stub_data *data)
{
	unsigned long variables = (unsigned long)_sdata;

	if (!protect(CHAOS_KERNEL, variables, PROT_READ | PROT_EXEC) ||
	    !map_in_stub(variables, data->stub.memory_end, variables - CHAOS_KERNEL, PROT_READ | PROT_WRITE) ||
	    (private_start < private_end && !protect(private_start, private_end, PROT_NONE)))
		stub_call(CHAOS_FAST_PATH_FAILED, 0, 0, 0, 0, 0, SYS_exit_group);
	data->stub.has_kernel = true;
}

/* A stub calls this in its signal handler, with its own address of its data. */
static void resume_kernel(struct stub_data *data)
{
	unsigned long program_tls = get_tls();
	struct stub_data *self;

	if (!data->stub.has_kernel)
		map_kernel(data);
	if (data->stub.vmalloc_version && data->stub.vmalloc_version != vmalloc_version) {
		stub_call(start_vm, end_vm - start_vm, 0, 0, 0, 0, SYS_munmap);
		data->stub.vmalloc_version = 0;
	}
	here = self = next;
	data->futex = FUTEX_IN_KERN;
	set_tls(kernel_tls);
	chaos_swap_stack(&stub_sp, kernel_sp);
	set_tls(program_tls);
	if (next == self)
		data->futex = FUTEX_IN_CHILD;
	else
		wake(stub_call, next);
}

static void copy_to(int file, unsigned long start, unsigned long size)
{
	if (pwrite(file, (void *)start, size, start - CHAOS_KERNEL) != size)
		_exit(CHAOS_FAST_PATH_FAILED);
}

static void map_in_main(int file, unsigned long start, unsigned long size, int access)
{
	if (main_call(start, size, access, MAP_SHARED | MAP_FIXED, file, start - CHAOS_KERNEL, SYS_mmap) != start)
		_exit(CHAOS_FAST_PATH_FAILED);
}

static bool map_vmalloc(unsigned long page, bool writes)
{
	int access = chaos_vmalloc_place(page, true) < 0 ? PROT_READ : PROT_READ | PROT_WRITE;
	long place = chaos_vmalloc_place(page, writes);

	here->stub.vmalloc_version = vmalloc_version;
	return place >= 0 && map_in_stub(page, page + PAGE, place, access);
}

/* Returns whether this stub has got the page that the kernel lacked. */
static bool map_on_demand(unsigned long address, bool writes)
{
	unsigned long huge = address & -CHAOS_HUGE_PAGE;
	bool *shared;

	if (address >= start_vm && address < end_vm)
		return map_vmalloc(address & -PAGE, writes);
	if (address < private_start || address >= private_end)
		return false;
	shared = &is_shared[(huge - private_start) / CHAOS_HUGE_PAGE];
	if (*shared)
		return protect(huge, huge + CHAOS_HUGE_PAGE, PROT_READ | PROT_WRITE);
	chaos_leave_stub();
	copy_to(memory, huge, CHAOS_HUGE_PAGE);
	map_in_main(memory, huge, CHAOS_HUGE_PAGE, PROT_READ | PROT_WRITE);
	chaos_make_huge((void *)huge, CHAOS_HUGE_PAGE);
	*shared = true;
	return false;
}

/*
 * The kernel has got a signal in a stub. Its frame is on the kernel's stack, so any process can return from it. `config`
 * doubles those stacks for such frames.
 */
static void handle_kernel_signal(int signal, void *context)
{
	greg_t *registers = ((ucontext_t *)context)->uc_mcontext.gregs;
	int error = errno;

	/* The length of `syscall`. */
	if (signal == SIGSYS)
		registers[REG_RIP] -= 2;
	if (signal != SIGSEGV || registers[REG_TRAPNO] != CHAOS_PAGE_FAULT ||
	    !map_on_demand(registers[REG_CR2], registers[REG_ERR] & CHAOS_FAULT_WRITES))
		chaos_leave_stub();
	errno = error;
	chaos_stub_return(context);
}

/*
 * Lets a stub run until its next signal, and continues in it. Returns false, in the main process, if the caller must wake
 * the stub and wait for it.
 */
int chaos_enter_stub(struct mm_id *mm, unsigned long long timeout)
{
	struct stub_data *data = (void *)mm->stack;

	if (!chaos_fast_path)
		return false;
	if (!data->stub.resume_kernel) {
		data->stub.pkru_offset = pkru_offset;
		if (++data->stub.slices < MIN_SLICES) {
			chaos_leave_stub();
			return false;
		}
		data->stub.code_size = (unsigned long)_sdata - CHAOS_KERNEL;
		data->stub.memory_end = high_physmem;
		data->stub.handle_kernel_signal = handle_kernel_signal;
		data->stub.resume_kernel = resume_kernel;
	}
	if (slice_timeout != timeout) {
		chaos_leave_stub();
		slice_timeout = timeout;
	}
	watched_pid = mm->pid;
	slices++;
	suspend_kernel(data);
	return true;
}

/* Each stub drops its own mappings of vmalloc before the kernel runs there again. */
void chaos_before_vmalloc_unmap(void)
{
	chaos_leave_stub();
	vmalloc_version++;
}

/* Takes an unused range out of the file, so that forks share it until they write. */
void chaos_keep_private(unsigned long start, unsigned long end)
{
	private_start = (start + CHAOS_HUGE_PAGE - 1) & -CHAOS_HUGE_PAGE;
	private_end = end & -CHAOS_HUGE_PAGE;
	if (private_start < private_end)
		chaos_make_private((void *)private_start, private_end - private_start);
}

/* Docker forbids turning off randomization, so the host's own mappings may be in the way. A new start moves them. */
void chaos_check_layout(char **argv, char **envp)
{
	const unsigned long margin = 1UL << 30;
	void *probe = mmap(NULL, PAGE, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	if ((unsigned long)probe > CHAOS_KERNEL - margin && (unsigned long)probe < CHAOS_STUB + margin)
		execve(argv[0], argv, envp);
	munmap(probe, PAGE);
}

static unsigned long tls_size(void)
{
	return (__tls_end - __tls_start + 63) & -64UL;
}

/* glibc puts a thread's variables before its descriptor, which points to itself twice. */
static bool has_known_tls(void)
{
	unsigned long *descriptor = (void *)get_tls();

	return tls_size() <= PAGE && descriptor[0] == (unsigned long)descriptor && descriptor[2] == descriptor[0];
}

/* They are on the host's heap, which stubs lack. */
static void share_tls(void)
{
	static unsigned long area[2][PAGE / 8] __attribute__((aligned(64)));

	memcpy((char *)area[1] - tls_size(), (char *)get_tls() - tls_size(), tls_size() + PAGE);
	kernel_tls = area[1][0] = area[1][2] = (unsigned long)area[1];
	set_tls(kernel_tls);
}

/* All forks and stubs share one copy, in huge pages if the host has them. */
static void share_code(void)
{
	unsigned long size = (unsigned long)_sdata - CHAOS_KERNEL;

	chaos_kernel_code = memfd_create("chaos-kernel", MFD_CLOEXEC);
	copy_to(chaos_kernel_code, CHAOS_KERNEL, size);
	map_in_main(chaos_kernel_code, CHAOS_KERNEL, size, PROT_READ | PROT_EXEC);
	madvise((void *)CHAOS_KERNEL, size, CHAOS_COLLAPSE);
}

/* The file has a gap for the kernel's image. Most variables are large tables of zeros, and stay holes. */
static void share_variables(void)
{
	unsigned long start = (unsigned long)_sdata, end = ((unsigned long)_end + PAGE - 1) & -PAGE, page;
	int pagemap = open("/proc/self/pagemap", O_RDONLY);
	unsigned long long entries[128];

	for (page = start; page < end; page += PAGE) {
		unsigned long i = (page - start) / PAGE % ARRAY_SIZE(entries);

		if (!i && pread(pagemap, entries, sizeof(entries), page / PAGE * sizeof(*entries)) != sizeof(entries))
			memset(entries, -1, sizeof(entries));
		/* Neither present nor swapped. */
		if (page >= (unsigned long)__bss_start && !(entries[i] >> 62))
			continue;
		if (*(char *)page || memcmp((void *)page, (void *)page + 1, PAGE - 1))
			copy_to(memory, page, PAGE);
	}
	map_in_main(memory, start, end - start, PROT_READ | PROT_WRITE);
	close(pagemap);
}

/* backend/exact/src/path.rs explains them. */
enum obstacle { NONE, TURNED_OFF, CPU, HOST, C_LIBRARY };

static enum obstacle find_obstacle(void)
{
	const unsigned long has_fsgsbase = 2;
	const char *setting = getenv("CHAOS_FAST_PATH");
	unsigned int features, unused;

	if (setting && *setting == '0')
		return TURNED_OFF;
	if (!__get_cpuid_count(7, 0, &unused, &unused, &features, &unused) || !(features & bit_PKU))
		return CPU;
	if (!(getauxval(AT_HWCAP2) & has_fsgsbase) || syscall(SYS_pkey_alloc, 0, PKEY_DISABLE_ACCESS) != CHAOS_KEY)
		return HOST;
	return uml_physmem == CHAOS_KERNEL && has_known_tls() ? NONE : C_LIBRARY;
}

/* Runs once, on a stack that is no variable. The setting is not on the command line, which is an input of the run. */
void chaos_choose_path(void)
{
	enum obstacle obstacle = find_obstacle();
	unsigned long long offset;
	unsigned int unused;
	void **stack;

	chaos_report_path(obstacle);
	if (obstacle != NONE)
		return;
	__cpuid_count(0xd, 9, unused, pkru_offset, unused, unused);
	memory = phys_mapping(0, &offset);
	/* chaos_swap_stack() pops six registers, and returns. */
	stack = chaos_host_memory(4 * PAGE) + 4 * PAGE;
	stack[-2] = watch_slices;
	main_sp = stack - 8;
	share_tls();
	share_code();
	share_variables();
	chaos_fast_path = true;
}
