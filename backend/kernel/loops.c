// SPDX-License-Identifier: GPL-2.0
/*
 * Exact runs: lets time pass in a loop that works until another thread stops it.
 *
 * Such a loop never enters the kernel, and an interrupt in real time would make the run depend on the host. So when
 * host.c sees a thread compute for long, the machine reports one instruction of the loop and exits. chaos executes the
 * plan again with a breakpoint there, at which the thread sleeps. The loop may also be a long computation. So it gets
 * only a few times as much virtual time as it took real time, and then runs at full speed. If it is reported again,
 * both times are four times as long. If it ends instead, chaos executes the plan once more, with no time for it.
 *
 * Mistaking a computation for such a loop is expensive. So a boot, and a run without preemption, reports a loop early
 * only if it looks like polling. Any other is reported when the run would otherwise be given up.
 */

#include "chaos_machine.h"

/* The CPU time after which a loop is first reported, and the virtual time that it then gets. */
#define FIRST_REPORT (400 * NSEC_PER_MSEC)
#define FIRST_TIME (2ULL * NSEC_PER_SEC)
/* The time for a loop that does not poll, once in each process. If it is a computation, it has really taken as long. */
#define LAST_TIME (10ULL * NSEC_PER_SEC)
/* Stacks are aligned to this, so threads in the same function agree in the lower bits of their stack pointers. */
#define STACK_ALIGNMENT 2048
/* In an interpreter other code hits the breakpoint too. After so many such hits in a row the loop is over. */
#define OTHER_HITS 4096
#define LONGEST_SPIN (2ULL * NSEC_PER_MSEC)
#define LOCK_BYTE 0xf0
#define PAUSE_BYTES 0x90f3

/* How often threads of nodes have left the kernel. */
static u64 slices;
/* A slice that is known to end. */
static u64 computation;

static struct {
	struct process *process;
	u64 slept, until;
	/* The thread in which it was found, and its count of system calls and page faults then. */
	pid_t thread;
	u32 entries;
} states[CHAOS_MOST_LOOPS];

/* The bytes at an address, as far as its page has them. They show that a saved loop belongs to this program. */
static u64 code_at(unsigned long address)
{
	struct page *page = page_at(current->mm, address);
	u64 code = 0;

	if (page)
		memcpy(&code, page_address(page) + offset_in_page(address), min(sizeof(code), PAGE_SIZE - offset_in_page(address)));
	for (int i = 0; i < sizeof(code); i++)
		((u8 *)&code)[i] = chaos_uncovered(address + i, ((u8 *)&code)[i]);
	return code;
}

/* Precedes each time that a program runs. */
void chaos_before_slice(void)
{
	u64 i, slice = is_node(current) ? ++slices : 0;

	for (i = 0; i < chaos_settings.loop_count; i++) {
		struct chaos_loop *loop = &chaos_settings.loops[i];
		struct site *site;

		if (loop->slice != slice || code_at(loop->address) != loop->code)
			continue;
		this_leader()->had_last_chance |= loop->time == LAST_TIME;
		if (!loop->time) {
			/* More will follow, and each would cost two executions. */
			computation = slice;
			this_leader()->long_loops++;
		} else if ((site = chaos_plant(loop->address, loop->code))) {
			site->kind = LOOP;
			chaos_may_stray(loop->address);
			states[i].process = chaos_process(false);
			states[i].thread = current->pid;
			states[i].entries = this_thread()->noise;
		}
	}
}

/* The logarithm of the factor for both times. A process with one thread seldom waits in a loop. */
static int level(void)
{
	return 2 * this_leader()->long_loops + (thread_group_empty(current) ? 4 : 0);
}

/* Whether the instruction is atomic, or `pause`. */
int chaos_synchronizes(unsigned long ip)
{
	u64 code = code_at(ip);

	if ((u8)code == LOCK_BYTE || (u16)code == PAUSE_BYTES)
		return true;
	/* `xchg` with memory, perhaps after a REX prefix. */
	if ((code & 0xf0) == 0x40)
		code >>= 8;
	return (code & 0xfe) == 0x86 && (code & 0xc000) != 0xc000;
}

/* A single-stepped `pushf` saves our trap flag, which is bit 8. A later `popf` would then kill the program with SIGTRAP. */
void chaos_after_push(unsigned long ip, unsigned long sp)
{
	struct page *page = page_at(current->mm, sp + 1);
	u64 code = code_at(ip);

	/* Prefixes for the operand size. */
	while ((u8)code == 0x66 || (code & 0xf0) == 0x40)
		code >>= 8;
	if (page && (u8)code == 0x9c)
		*(u8 *)(page_address(page) + offset_in_page(sp + 1)) &= ~1;
}

/*
 * The virtual time for a thread that has computed for so many nanoseconds, or 0 if it is not reported. At the last chance,
 * the run is then given up.
 */
unsigned long long chaos_loop_time(unsigned long long computed, int polls, int is_last_chance)
{
	u64 patience = is_last_chance ? 1 : chaos_settings.loop_patience;

	if (!chaos_settings.loop_patience || !is_node(current) || slices == computation)
		return 0;
	if (polls || chaos_settings.patience)
		return computed > patience * FIRST_REPORT << level() ? FIRST_TIME << level() : 0;
	return is_last_chance && !level() && !this_leader()->had_last_chance ? LAST_TIME : 0;
}

void chaos_found_loop(unsigned long ip, unsigned long sp, unsigned long long time)
{
	struct chaos_loop loop = { slices, ip, sp % STACK_ALIGNMENT, code_at(ip), time };

	chaos_log_size = 0;
	if (time == LAST_TIME) {
		chaos_set_place(ip, sp, 0);
		chaos_log_only_thread();
	}
	chaos_report_loop(&loop);
}

/* The registers that a call preserves. In an interpreter they identify the place in the interpreted program. */
static u64 spin_state(void)
{
	struct uml_pt_regs *regs = &current_pt_regs()->regs;
	u64 kept[] = { UPT_IP(regs), UPT_SP(regs), UPT_BP(regs), UPT_BX(regs), UPT_R12(regs), UPT_R13(regs), UPT_R14(regs), UPT_R15(regs) };
	u64 hash = 0;

	for (int i = 0; i < ARRAY_SIZE(kept); i++)
		hash = mix(hash, kept[i]);
	return hash;
}

/* The sleeps stay short, because the thread may hold a lock such as Python's, which it gives up only while it runs. */
static void spin(void)
{
	u64 length = min(10 * NSEC_PER_USEC * ++this_thread()->spin_hits, LONGEST_SPIN);

	chaos_charge(length);
	sleep_until(now() + length);
}

/*
 * host.c has found the thread in a long loop whose registers repeat. That takes it half a second each time, so a
 * breakpoint finds the next iterations. The place is deterministic, and the run need not start again.
 */
int chaos_mark_spin(void)
{
	unsigned long address = PT_REGS_IP(current_pt_regs());
	struct site *site = chaos_plant(address, code_at(address));

	if (!site)
		return false;
	site->kind = LOOP;
	chaos_may_stray(address);
	this_thread()->loop = address;
	this_thread()->spin_state = spin_state();
	spin();
	return true;
}

void chaos_loop_hit(struct process *process, struct site *site)
{
	u64 i, start = now(), length;

	if (this_thread()->spin_state == spin_state()) {
		site->recent = 0;
		return spin();
	}
	for (i = chaos_settings.loop_count; i--;) {
		struct chaos_loop *loop = &chaos_settings.loops[i];

		if (states[i].process != process || loop->address != site->address ||
		    loop->stack != PT_REGS_SP(current_pt_regs()) % STACK_ALIGNMENT)
			continue;
		if (states[i].slept > loop->time) {
			this_leader()->long_loops++;
			/* Otherwise it may have ended for another reason, and would not end without this time. */
			if (states[i].thread == current->pid && states[i].entries == this_thread()->noise)
				chaos_log_expired(i);
			return chaos_disarm(site);
		}
		site->recent = 0;
		this_thread()->loop = site->address;
		length = min(10 * NSEC_PER_USEC + states[i].slept / 64, loop->time / 1024);
		/* Threads that sleep side by side count once. */
		states[i].slept += start + length - max(start, states[i].until);
		states[i].until = start + length;
		chaos_charge(length);
		return sleep_until(start + length);
	}
	if (++site->recent > OTHER_HITS)
		chaos_disarm(site);
}
