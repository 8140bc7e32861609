// The library that the SDKs of Antithesis load. It appends their records to a file, and gives them the kernel's random
// numbers. It links to no C library, so that it loads with glibc and with musl.

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

// Those of the process that loads it.
extern char *getenv(const char *name);
extern long syscall(long number, ...);

#if defined(__x86_64__)
enum { OPENAT = 257, CLOSE = 3, WRITEV = 20, FCHMOD = 91, GETRANDOM = 318 };
#else
enum { OPENAT = 56, CLOSE = 57, WRITEV = 66, FCHMOD = 52, GETRANDOM = 278 };
#endif

// The values of O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, and of AT_FDCWD.
static const long APPEND = 02002101, HERE = -100;

// One write for each record, so that those of several processes do not mix. It keeps no descriptor, because programs
// close those that they do not know.
void fuzz_json_data(const char *text, size_t size) {
    const char *path = getenv("CHAOS_SDK_OUTPUT");
    long file = syscall(OPENAT, HERE, path ? path : "/dev/antithesis/library.jsonl", APPEND, 0666L);
    if (file < 0) return;
    struct { const char *text; size_t size; } parts[] = {{text, size}, {"\n", 1}};
    // Processes of other users append to it, too.
    syscall(FCHMOD, file, 0666L);
    syscall(WRITEV, file, parts, 2L);
    syscall(CLOSE, file);
}

uint64_t fuzz_get_random(void) {
    uint64_t number = 0;
    syscall(GETRANDOM, &number, sizeof number, 0L);
    return number;
}

void fuzz_flush(void) {}

// Instrumented programs do not start without these. Chaos uses no coverage.
size_t init_coverage_module(size_t edges, const char *symbols) { return 0; }
bool notify_coverage(size_t edge) { return false; }
void __sanitizer_cov_trace_pc_guard_init(uint32_t *first, uint32_t *end) {}
void __sanitizer_cov_trace_pc_guard(uint32_t *guard) {}
void __sanitizer_cov_trace_pc_guard_internal(uint32_t *guard, uint64_t edge) {}
