/* SPDX-License-Identifier: GPL-2.0 */
/* Exact runs: the layout of the host's addresses, and the interface of the fast path. See fast.c. */
#ifndef __CHAOS_FAST_H__
#define __CHAOS_FAST_H__

/*
 * All of the kernel lies above the addresses of programs: its image, the physical memory and vmalloc, then memory that
 * Linux does not know, the host's heap, and the pages of a stub. hooks.diff repeats the first and the third for the linker.
 */
#define CHAOS_KERNEL 0x7f8000000000UL
#define CHAOS_HOST_MEMORY 0x7fc100000000UL
#define CHAOS_HOST_HEAP 0x7fc800000000UL
#define CHAOS_STUB 0x7fca00000000UL
#define CHAOS_TOP 0x7ffffffff000UL
/* vmalloc takes as many addresses again. */
#define CHAOS_MAX_MEMORY (128UL << 30)

/* The first protection key that a process gets, and the bit of PKRU that denies all access to its pages. */
#define CHAOS_KEY 1
#define CHAOS_DENY_KEY (1 << 2 * CHAOS_KEY)

/* The descriptors of a stub. */
#define CHAOS_STUB_MEMORY 1
#define CHAOS_STUB_PROGRAM 2
#define CHAOS_STUB_KERNEL 3

/* The exit code of a stub or machine that cannot continue on the fast path. chaos then repeats the run without it. */
#define CHAOS_FAST_PATH_FAILED 75

struct mm_id;
struct stub_data;

/* fast.c */
extern int chaos_fast_path;
/* The file with the kernel's code, or -1 on the ordinary path. */
extern int chaos_kernel_code;
void chaos_check_layout(char **argv, char **envp);
void chaos_choose_path(void);
void chaos_keep_private(unsigned long start, unsigned long end);
void chaos_before_vmalloc_unmap(void);
int chaos_enter_stub(struct mm_id *mm, unsigned long long timeout);
void chaos_leave_stub(void);

/* pages.c */
long chaos_vmalloc_place(unsigned long address, int writes);

/* entry.h. They are hidden, because a stub needs their addresses before it has mapped the kernel's table of offsets. */
#pragma GCC visibility push(hidden)
void chaos_stub_entry(void);
void chaos_stub_return(void *context) __attribute__((__noreturn__));
long chaos_stub_call(long a, long b, long c, long d, long e, long f, long number);
#pragma GCC visibility pop

#endif
