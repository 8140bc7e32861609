/* SPDX-License-Identifier: GPL-2.0 */
/* Exact runs: what the hooks call. chaos.c is the kernel's side, the others that of the host's C library. */
#ifndef __CHAOS_H__
#define __CHAOS_H__

#include <sysdep/ptrace.h>

struct chaos_clock;
struct chaos_stub;
struct mm_id;
struct stub_data;
struct vm_area_struct;

/* chaos.c */
void chaos_syscall(void);
void chaos_fault(void);
void chaos_spin(void);
void chaos_give_up(unsigned long seconds);
int chaos_answer_tsc(struct uml_pt_regs *regs);
void chaos_place_clock(unsigned long *vdso);
void chaos_start_clock(struct chaos_clock *clock);
void chaos_stop_clock(struct chaos_clock *clock);
void chaos_identify(struct chaos_stub *stub);

/* pages.c */
void chaos_fault_ahead(struct vm_area_struct *vma, unsigned long address);
int chaos_refill(struct mm_id *mm, unsigned long address, int writes);

/* hooks.diff */
void chaos_each_mm(void (*each)(struct mm_id *mm));

/* host.c */
int chaos_random(void *to, unsigned long len);
void chaos_forbid_tsc(void);
void chaos_wake_stub(struct stub_data *data);
int chaos_await_stub(struct mm_id *mm, int in_stub);
void chaos_run(struct mm_id *mm, struct stub_data *data);

/* snapshot.c */
#define CHAOS_PROGRAM 5
#define CHAOS_PROGRAM_PATH "/proc/self/fd/5"
extern int chaos_is_fork;
int chaos_is_program(const char *path);
int chaos_memory(unsigned long long size);
void chaos_send(const void *from, unsigned long size);
unsigned long chaos_await_input(void);
void chaos_receive(void *to, unsigned long size);

#endif
