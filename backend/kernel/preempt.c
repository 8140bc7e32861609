// SPDX-License-Identifier: GPL-2.0
/*
 * Exact runs: decides which thread runs after a point.
 *
 * A *point* is a moment between two instructions at which a thread may be preempted: a breakpoint (breakpoints.c), or a
 * store of JIT code (stores.c). Points follow from the program's execution and the seed, never from real time. At a
 * point a thread gets a rank, and waits until all others are blocked or wait with a lower one. No way to rank finds
 * all races, so consecutive seeds take turns among the strategies. Each wait is bounded, so none can cause a hang.
 *
 * Processes race through files. So where there are several, the moment before a file operation is a point too. After
 * a truncation it is the end of that call, so that the report names the line that is to blame.
 */

#include <linux/jhash.h>
#include <linux/nsproxy.h>
#include <linux/sched/stat.h>
#include <linux/xarray.h>
#include "chaos_machine.h"

/* The breakpoints that a process may hit at first, and for each new thread. It earns one more for each system call. */
#define TRAPS 2000
#define TRAPS_OF_THREAD 64
/* The longest wait, and a thread's budget for all. */
#define LONGEST (32 * NSEC_PER_MSEC)
#define BURST (64 * NSEC_PER_MSEC)
/* How long after a system call other threads may still react. Go sleeps 3 µs plus the timer slack before it steals. */
#define QUIET (80 * NSEC_PER_USEC)
/* A thread of Python asks for the interpreter lock after it has waited for 5 ms. */
#define INTERPRETER_SLICE (5200 * NSEC_PER_USEC)

enum order {
	/* Partial order sampling (Yuan, Yang and Gu, CAV 2018): a new rank at each point, and after each conflict. */
	BY_POINT,
	/* Like PCT (Burckhardt et al., ASPLOS 2010): a thread keeps its rank for a while. */
	BY_THREAD,
	/* All threads wait at the same few instructions, so it does not matter how many there are. */
	BY_SITE,
	/* Round robin. */
	IN_STEP,
	/* The thread that is behind goes first, so threads with the same code meet at each site. */
	CATCH_UP,
	/* No ranks: a thread sometimes sleeps, so that timers overtake it. */
	SLEEPS,
};

#define SYNC (BIT(CALL) | BIT(ATOMIC))
#define WRITES (BIT(STORE) | BIT(ATOMIC))
#define ALL (SYNC | WRITES | BIT(LOAD))

/* Their number is a prime, so that each meets every setting that other cycles of seeds choose. */
static const struct strategy {
	enum order order;
	/* The kinds of sites. */
	u8 kinds;
	/* Whether the atomic instructions of the C library are sites. */
	bool has_system;
} strategies[] = {
	{ BY_POINT, ALL }, { BY_SITE, SYNC }, { CATCH_UP, ALL }, { BY_THREAD, SYNC }, { BY_SITE, ALL },
	{ BY_POINT, BIT(ATOMIC), true }, { SLEEPS, SYNC | WRITES }, { IN_STEP, SYNC }, { BY_SITE, WRITES },
	{ BY_POINT, SYNC }, { BY_THREAD, ALL, true }, { CATCH_UP, SYNC | WRITES }, { BY_SITE, SYNC | WRITES },
};

static const struct strategy *strategy(void)
{
	return &strategies[chaos_settings.strategy % ARRAY_SIZE(strategies)];
}

enum choice { DENSITY = 1, SPREAD, FREQUENCY, GATHERING, LIBRARIES, FILE_SLEEPS };

/* A number below `count` that holds for the whole run. */
static int chosen(enum choice choice, int count)
{
	return mix(chaos_settings.strategy, choice) % count;
}

static DEFINE_XARRAY(processes);

static struct node {
	/* The highest rank first. */
	struct list_head waiting;
	u64 active_at;
	u32 turns;
	/* Not that of a thread, because a script starts a process for each step. */
	struct budget file_waits;
} nodes[256];

struct waiter {
	struct list_head link;
	struct task_struct *task;
	unsigned long operand;
	u32 rank;
};

/* A preempted thread, and the other one that has since passed the nearest point. That is probably its rival. */
struct preempted {
	struct list_head link;
	unsigned long ip, distance;
	pid_t process, rival;
};

static LIST_HEAD(all_preempted);

bool chaos_has_preempted(void)
{
	return !list_empty(&all_preempted);
}

static struct node *this_node(void)
{
	struct node *node = &nodes[task_active_pid_ns(current)->ns.inum % ARRAY_SIZE(nodes)];

	if (!node->waiting.next)
		INIT_LIST_HEAD(&node->waiting);
	return node;
}

static unsigned long key_of(struct mm_struct *mm)
{
	return (unsigned long)mm / sizeof(*mm);
}

/* Never sleeps. */
struct process *chaos_process(bool create)
{
	struct process *process = xa_load(&processes, key_of(current->mm));

	if (process || !create || !(process = kzalloc(sizeof(*process), GFP_NOWAIT)))
		return process;
	INIT_LIST_HEAD(&process->texts);
	INIT_LIST_HEAD(&process->retired);
	process->traps = TRAPS;
	if (!xa_insert(&processes, key_of(current->mm), process, GFP_NOWAIT))
		return process;
	kfree(process);
	return NULL;
}

void chaos_forget(struct mm_struct *mm)
{
	struct process *process = xa_erase(&processes, key_of(mm));
	struct text *text, *next_text;
	struct hlist_node *next;
	struct site *site;
	int i;

	if (!process)
		return;
	hash_for_each_safe(process->sites, i, next, site, link)
		kfree(site);
	list_for_each_entry_safe(text, next_text, &process->texts, link) {
		kvfree(text->library);
		kfree(text);
	}
	kfree(process);
}

/* The calls into them are still sites. But an optimizer may have inlined the program's own code into them. */
bool chaos_skips_libraries(void)
{
	return chaos_process(false)->runtime == NATIVE && chosen(LIBRARIES, 3);
}

/*
 * One in 2^result functions at this address gets sites, or none if it is negative.
 * Linkers put a program's own code before its libraries, and Go's linker after them, so most runs prefer that end.
 */
int chaos_function_rarity(struct text *text, unsigned long address)
{
	unsigned long distance = text->go ? text->end - address : address - text->start;

	if (text->is_system)
		return strategy()->has_system && chaos_process(false)->runtime == NATIVE ? 0 : -1;
	if (chaos_process(false)->runtime == INTERPRETER)
		return 1;
	if (!chosen(SPREAD, 4))
		distance = (text->end - text->start) / 2;
	return fls(distance >> (text->go || text->library ? 20 : 17));
}

bool chaos_wants_site(struct text *text, enum site_kind kind, u64 number)
{
	if (kind == PAUSE || text->is_system)
		return kind >= ATOMIC;
	if (chaos_process(false)->runtime == INTERPRETER)
		return one_in(number, 5);
	return strategy()->kinds & BIT(kind) && one_in(number, chosen(DENSITY, 6) ? 0 : 2);
}

static void enqueue(struct node *node, struct waiter *waiter)
{
	struct waiter *other;

	list_for_each_entry(other, &node->waiting, link)
		if (other->rank < waiter->rank)
			break;
	list_add_tail(&waiter->link, &other->link);
}

static u32 rank_of(struct node *node, struct point *point)
{
	struct thread *thread = this_thread();
	u64 number = mix(point->number, 1);

	if (point->is_exit && !one_in(number >> 32, 2))
		return 0;
	switch (strategy()->order) {
	case BY_SITE:
		return point->place >> 32;
	case BY_THREAD:
		if (!thread->rank || one_in(number >> 32, 3))
			thread->rank = number;
		return thread->rank;
	case CATCH_UP:
		if (point->follows)
			return number | BIT(31);
		fallthrough;
	case IN_STEP:
		return S32_MAX - node->turns++ - number % (2 * list_count_nodes(&node->waiting) + 2);
	default:
		return number;
	}
}

/* Those that wait to use this address get new ranks. */
static void rerank(struct node *node, unsigned long operand)
{
	struct waiter *other, *next;
	LIST_HEAD(conflicts);

	list_for_each_entry_safe(other, next, &node->waiting, link)
		if (other->operand == operand)
			list_move(&other->link, &conflicts);
	list_for_each_entry_safe(other, next, &conflicts, link) {
		other->rank = mix(other->rank, 1);
		enqueue(node, other);
	}
}

static void await_turn(struct node *node, struct point *point, u64 deadline)
{
	struct waiter me = { .task = current, .operand = point->operand, .rank = rank_of(node, point) };

	enqueue(node, &me);
	while (now() < deadline && !fatal_signal_pending(current)) {
		if (!list_is_first(&me.link, &node->waiting))
			sleep_until(deadline);
		else if (nr_running() > 1 || now() < node->active_at + QUIET)
			sleep_until(max(now() + 2 * NSEC_PER_USEC, node->active_at + QUIET));
		else
			break;
	}
	list_del(&me.link);
	if (me.operand && strategy()->order == BY_POINT)
		rerank(node, me.operand);
	if (!list_empty(&node->waiting))
		wake_up_process(list_first_entry(&node->waiting, struct waiter, link)->task);
}

/* Whether another thread may want the interpreter lock, for which it waits with a timeout. */
static bool is_contended(void)
{
	struct task_struct *task;

	guard(rcu)();
	for_other_threads(current, task) {
		struct uml_pt_regs *regs = &task_pt_regs(task)->regs;

		if (task_is_running(task) || (UPT_SYSCALL_NR(regs) == __NR_futex && UPT_SYSCALL_ARG4(regs)))
			return true;
	}
	return false;
}

/* Whether no other thread would run if this one waited. */
static bool is_alone(void)
{
	struct node *node = this_node();

	return nr_running() == 1 && list_empty(&node->waiting) && now() >= node->active_at + QUIET;
}

static void preempt(struct node *node, struct point *point)
{
	struct preempted me = { .ip = PT_REGS_IP(current_pt_regs()), .distance = ULONG_MAX, .process = current->tgid };
	u64 start = now(), length = 0;
	bool is_wanted;

	if (chaos_process(false)->runtime == INTERPRETER) {
		is_wanted = one_in(point->number, 4 + chosen(FREQUENCY, 4)) && is_contended();
		length = INTERPRETER_SLICE;
	} else if (strategy()->order == SLEEPS) {
		is_wanted = one_in(point->number, 1 + chosen(FREQUENCY, 5));
		length = LONGEST >> mix(point->number, 2) % 12;
	} else if (strategy()->order == BY_SITE) {
		is_wanted = one_in(point->place, chosen(FREQUENCY, 3)) && !is_alone();
	} else {
		is_wanted = one_in(point->number, !chosen(FREQUENCY, 4)) && !is_alone();
	}
	if (!is_wanted || !chaos_allow(point->number))
		return;
	list_add(&me.link, &all_preempted);
	chaos_delays(1);
	if (length)
		sleep_until(start + length);
	else
		await_turn(node, point, start + LONGEST);
	list_del(&me.link);
	spend(&this_thread()->waits, now() - start);
	chaos_delays(-1);
	chaos_describe("switch", now() - start, me.rival, NULL);
}

void chaos_point(struct point point)
{
	struct thread *thread = this_thread();
	struct preempted *other;

	if (thread->skips)
		thread->skips--;
	else if (chaos_settings.preempts && spent(&thread->waits) < BURST)
		preempt(this_node(), &point);
	list_for_each_entry(other, &all_preempted, link) {
		unsigned long distance = abs_diff(other->ip, PT_REGS_IP(current_pt_regs()));

		if (other->process == current->tgid && distance < other->distance) {
			other->distance = distance;
			other->rival = task_pid_vnr(current);
		}
	}
}

/* Other threads get a last chance before their process exits. */
void chaos_preempt_exit(void)
{
	this_thread()->skips = 0;
	if (chaos_process(false) && !thread_group_empty(current))
		chaos_point((struct point){ .number = next_random(points), .is_exit = true });
}

/* Whether the node has another process, apart from the tester's watchdog and parents that wait for a child. */
static bool has_rival_process(void)
{
	struct task_struct *task;

	guard(rcu)();
	for_each_process(task) {
		if (!task->nsproxy || !is_node(task) || task->nsproxy->net_ns != current->nsproxy->net_ns ||
		    same_thread_group(task, current) || is_child_reaper(task_tgid(task)))
			continue;
		if (task_is_running(task) || UPT_SYSCALL_NR(&task_pt_regs(task)->regs) != __NR_wait4)
			return true;
	}
	return false;
}

/* The first operations of a kind on a file are preferred. Otherwise a log would get all preemptions. */
static void preempt_at_file(const char *kind, const char *path)
{
	static u8 seen[4096];
	struct point point = { .number = next_random(files), .place = mix(chaos_seed(), jhash(kind, strlen(kind), 0)) };
	u8 *count = &seen[jhash(path, strlen(path), point.place + current->tgid) % sizeof(seen)];
	struct node *node = this_node();
	u64 start = now();

	*count += *count < 32;
	if ((u32)point.number % (1 + *count) || spent(&node->file_waits) >= BURST || !chaos_allow(point.number))
		return;
	chaos_delays(1);
	/* A process that polls is mostly blocked, so it would get no turn. */
	if (!chosen(FILE_SLEEPS, 3))
		sleep_until(start + (LONGEST >> mix(point.number, 2) % 6));
	else
		await_turn(node, &point, start + LONGEST);
	spend(&node->file_waits, now() - start);
	chaos_delays(-1);
	chaos_describe_path(kind, now() - start, path);
}

/* Precedes each system call of a node. Returns true if the thread was killed meanwhile. */
bool chaos_preempt_before_io(struct uml_pt_regs *regs)
{
	struct thread *thread = this_thread();
	struct io io = { .wants_opens = true };

	if (!chaos_settings.preempts || !has_rival_process())
		return false;
	chaos_decode_io(&io, regs);
	if (io.kind == IO_NONE || io.kind == IO_SEND || io.kind == IO_SYNC)
		return false;
	if (!thread->has_truncated || io.kind != IO_WRITE)
		preempt_at_file(chaos_io_names[io.kind], io.path);
	thread->truncates = thread->has_truncated = io.kind == IO_TRUNCATE;
	return fatal_signal_pending(current);
}

void chaos_preempt_after_io(struct uml_pt_regs *regs)
{
	if (this_thread()->truncates && !IS_ERR_VALUE(UPT_AX(regs))) {
		struct io io = {};

		chaos_decode_io(&io, regs);
		preempt_at_file(UPT_SYSCALL_NR(regs) == __NR_ftruncate ? "truncated" : "emptied", io.path);
	}
	this_thread()->truncates = false;
}

/* A process gets its points with its second thread. A debugger must not see them. */
static struct process *adopt(void)
{
	struct process *process = chaos_process(get_nr_threads(current) > 1 && !current->ptrace);

	if (process && process->state == IDLE) {
		process->state = SCANNING;
		process->runtime = chaos_runtime();
		chaos_scan(process, PAGE_SIZE, TASK_SIZE);
		process->state = PREEMPTED;
	}
	/* Scanning can sleep, and a short thread would be over by then. */
	while (process && process->state == SCANNING && !fatal_signal_pending(current))
		sleep_until(now() + QUIET);
	return process;
}

/* Follows each system call of a node, and with -1 precedes a thread's first instruction. */
void chaos_preempt_call(long call)
{
	bool is_sleep = call == __NR_nanosleep || call == __NR_clock_nanosleep || call == __NR_sched_yield;
	struct thread *thread = this_thread();
	struct process *process;

	if (!chaos_settings.preempts)
		return;
	if (!is_sleep)
		this_node()->active_at = now();
	process = adopt();
	if (!process)
		return;
	if (process->runtime != JIT)
		chaos_earn_traps(process, call < 0 ? TRAPS_OF_THREAD : !is_sleep && ++process->calls % 2);
	else if (call < 0 || ++process->calls % 1024 == 0)
		chaos_protect_all(process);
	thread->stores -= thread->stores > 0;
	/* In some runs threads that are created in a row start together. */
	if (call == __NR_clone || call == __NR_clone3)
		thread->skips = process->runtime == NATIVE && chosen(GATHERING, strategy()->order == BY_SITE ? 4 : 2) ? 256 : 0;
	else if (call == __NR_futex || is_sleep)
		thread->skips = 0;
}
