// SPDX-License-Identifier: GPL-2.0
/*
 * Exact runs: stops a run that has used too much of the host's CPU time, and reports its busiest thread.
 *
 * Large clusters need minutes, so the limit is generous. A run gets a small part of it while its programs only poll: they
 * make system calls at a high rate, and none of these has an effect. Nothing here changes a run that is not stopped.
 */

#include "chaos_machine.h"

/* The part of the limit for polling. */
#define POLLING_PART 40
/* With more CPU time than this for each call, programs compute. */
#define POLL_COST (200 * NSEC_PER_USEC)
/* The slices between two readings of the CPU time. */
#define INTERVAL 4096

/* Since the last system call with an effect. */
static u64 polls;
static bool has_progressed;
static int countdown;

static bool is_poll(struct uml_pt_regs *regs)
{
	long result = UPT_AX(regs);

	switch (UPT_SYSCALL_NR(regs)) {
	case __NR_sched_yield:
	case __NR_nanosleep:
	case __NR_clock_nanosleep:
	case __NR_clock_gettime:
	case __NR_gettimeofday:
	case __NR_time:
	case __NR_getpid:
	case __NR_getppid:
	case __NR_gettid:
	case __NR_tgkill:
	case __NR_rt_sigreturn:
	case __NR_poll:
	case __NR_ppoll:
	case __NR_select:
	case __NR_pselect6:
	case __NR_epoll_wait:
	case __NR_epoll_pwait:
	case __NR_epoll_pwait2:
		return true;
	case __NR_futex:
	case __NR_read:
	case __NR_recvfrom:
	case __NR_recvmsg:
	case __NR_wait4:
		return result <= 0;
	default:
		return IS_ERR_VALUE(result);
	}
}

/* Follows each system call. */
void chaos_watch_call(struct uml_pt_regs *regs)
{
	if (is_global_init(current))
		return;
	if (is_poll(regs))
		polls++;
	else
		has_progressed = true;
}

/* Follows a slice that took long. */
void chaos_watch_soon(void)
{
	countdown = 0;
}

/* Boyer and Moore's majority vote, over the recent slices. */
static bool is_busiest(void)
{
	static pid_t candidate;
	static int lead;

	if (!lead)
		candidate = current->pid;
	lead = candidate == current->pid ? min(lead + 1, 64) : lead - 1;
	return candidate == current->pid;
}

enum overrun { BUSY, POLLING, COMPUTING };

static void stop(enum overrun kind, u64 used)
{
	chaos_log_only_thread();
	chaos_report_overrun(kind, used);
}

/* The thread computes for ever, and virtual time stands still. */
void chaos_give_up(unsigned long seconds, unsigned long ip, unsigned long sp, unsigned long bp)
{
	chaos_set_place(ip, sp, bp);
	stop(COMPUTING, seconds * NSEC_PER_SEC);
}

/* Precedes each time that a program runs. */
void chaos_watch_slice(void)
{
	static u64 progressed_at, last;
	u64 limit, used;

	countdown--;
	if (!is_busiest() || countdown > 0)
		return;
	countdown = INTERVAL;
	chaos_report_time(chaos_time());
	limit = chaos_cpu_limit() * NSEC_PER_SEC;
	if (!limit)
		return;
	used = chaos_used();
	/* A fork counts from 0. */
	if (has_progressed || used < last) {
		progressed_at = used;
		polls = 0;
	}
	has_progressed = false;
	last = used;
	if (used > limit)
		stop(BUSY, limit);
	if (used - progressed_at > limit / POLLING_PART && used - progressed_at < polls * POLL_COST)
		stop(POLLING, limit / POLLING_PART);
}
