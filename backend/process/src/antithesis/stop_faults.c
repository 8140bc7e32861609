// `$ANTITHESIS_STOP_FAULTS SECONDS`: see stop_faults.rs. It needs no C library and no shell, so it runs in every image.

#if defined(__x86_64__)
enum { WRITE = 1, NANOSLEEP = 35, EXIT = 60, MKDIRAT = 258, FACCESSAT = 269 };
__asm__(".text\n.globl _start\n_start: mov %rsp, %rdi\ncall start\n"
        "kernel: mov %rcx, %rax\nsyscall\nret");
#else
enum { WRITE = 64, NANOSLEEP = 101, EXIT = 93, MKDIRAT = 34, FACCESSAT = 48 };
__asm__(".text\n.globl _start\n_start: mov x0, sp\nbl start\n"
        "kernel: mov x8, x3\nsvc 0\nret");
#endif

enum { AT_FDCWD = -100, EEXIST = 17, PATH_MAX = 4096 };

// Makes a system call.
long kernel(long first, long second, long third, long number);

#define FAIL(text) (kernel(2, (long)text "\n", sizeof text, WRITE), kernel(1, 0, 0, EXIT))

static int is_decimal(const char *text) {
    int digits = 0, points = 0;
    for (; *text; text++) {
        if (*text == '.') points++;
        else if (*text >= '0' && *text <= '9') digits++;
        else return 0;
    }
    return digits > 0 && points <= 1;
}

static void wait(void) {
    static const long time[] = {0, 20 * 1000 * 1000};
    kernel((long)time, 0, 0, NANOSLEEP);
}

// The stack has the number of arguments, and then the arguments.
void start(const char **stack) {
    if ((long)stack[0] != 2 || !is_decimal(stack[2])) FAIL("usage: $ANTITHESIS_STOP_FAULTS SECONDS");
    const char *parts[] = {stack[1], "=", stack[2]};
    char request[PATH_MAX + 1];
    long length = 0, result;
    for (int i = 0; i < 3; i++)
        for (const char *next = parts[i]; *next && length < PATH_MAX; next++) request[length++] = *next;
    request[length] = 0;
    while ((result = kernel(AT_FDCWD, (long)request, 0777, MKDIRAT)) == -EEXIST) wait();
    if (result < 0) FAIL("chaos: cannot write the request to stop faults");
    while (kernel(AT_FDCWD, (long)request, 0, FACCESSAT) == 0) wait();
    kernel(0, 0, 0, EXIT);
}
