/* SPDX-License-Identifier: GPL-2.0 */
/* Exact runs: what the files that vary the machine and preempt threads share. */
#ifndef __CHAOS_MACHINE_H__
#define __CHAOS_MACHINE_H__

#include <linux/hashtable.h>
#include <linux/hrtimer.h>
#include <linux/mm.h>
#include <linux/pid_namespace.h>
#include <linux/ptrace.h>
#include <linux/sched/signal.h>
#include <linux/sched/task_stack.h>
#include <linux/slab.h>
#include <linux/uaccess.h>
#include <asm/unistd.h>
#include <chaos.h>
#include <kern_util.h>

/* Time that may be injected. It starts full, and refills at a quarter of the speed of the clock. */
struct budget {
	u64 full_at;
};

#define OPERATION_SIZE 48

struct thread {
	/* That of its last I/O point. */
	char operation[OPERATION_SIZE];
	/* How many random numbers it has used, for each purpose. */
	u32 noise, stalls, reads, points;
	/* How often it was found spinning since its last system call, and has executed `pause`. */
	u32 spins, pauses;
	/* Its system calls in a row that have read its CPU time. */
	u32 readings;
	/* Until then it is not made to pause again. */
	u64 busy_until;
	/* The timeout of its system call, or 0. */
	u64 wakes_at;
	struct budget slow, waits;
	/* The CPUs that its affinity excludes. */
	u64 excluded;
	/* Its system calls that still count as following a message. */
	u32 after_send;
	u32 rank;
	/* How many points it skips, because it may create more threads. */
	u32 skips;
	/* The stores that it has had trapped, less those that it has earned. */
	int stores;
	/* The instruction that it executes in a single step, and the page that is protected after that. */
	unsigned long step, page;
	/* The breakpoint of the busy loop in which it has been since its last system call. */
	unsigned long loop;
	/* The state in which it spins at a breakpoint, and how often it has been there. */
	u64 spin_state, spin_hits;
	/* In a thread group leader: the process has asked how many bytes a socket holds. */
	bool peeks;
	/* There too: it has run before the plan began. */
	bool is_from_boot;
	/* There too: how many of its loops have used up their time. */
	u8 long_loops;
	/* There too: it has had a loop that was reported instead of giving up. */
	bool had_last_chance;
	/* `operation` in a legacy class: see points.c. */
	char legacy_operation[OPERATION_SIZE];
	/* How many random numbers it has used at file operations. */
	u32 files;
	/* Whether its present system call, or its last file operation, is a truncation. */
	bool truncates, has_truncated;
};

/* chaos.c */
struct thread *chaos_thread(struct task_struct *task);
u64 chaos_seed(void);
void chaos_charge(u64 ns);

#define this_thread() chaos_thread(current)
#define this_leader() chaos_thread(current->group_leader)

/* The tester is in the first PID namespace, and the nodes are in others. */
static inline bool is_node(struct task_struct *task)
{
	return task_active_pid_ns(task) != &init_pid_ns;
}

/* splitmix64 */
static inline u64 mix(u64 seed, u64 count)
{
	u64 number = seed + count * 0x9e3779b97f4a7c15ULL;

	number = (number ^ (number >> 30)) * 0xbf58476d1ce4e5b9ULL;
	number = (number ^ (number >> 27)) * 0x94d049bb133111ebULL;
	return number ^ (number >> 31);
}

/* The next random number of one of this thread's counters. It depends on no other thread and no other counter. */
#define next_random(counter) \
	mix(chaos_seed() + offsetof(struct thread, counter), ((u64)current->pid << 32) + ++this_thread()->counter)

/* True for one in 2^log numbers. */
static inline bool one_in(u64 number, int log)
{
	return !(number & (BIT_ULL(log) - 1));
}

/* With interrupts on, each reading would take time. */
static inline u64 now(void)
{
	guard(irqsave)();
	return ktime_get_mono_fast_ns();
}

static inline void sleep_until(u64 ns)
{
	ktime_t time = ns_to_ktime(ns);

	set_current_state(TASK_KILLABLE);
	schedule_hrtimeout(&time, HRTIMER_MODE_ABS);
}

static inline u64 spent(struct budget *budget)
{
	return (max(budget->full_at, now()) - now()) / 4;
}

static inline void spend(struct budget *budget, s64 ns)
{
	budget->full_at = now() + 4 * max_t(s64, spent(budget) + ns, 0);
}

/* For the description of a thread that computes, of which Linux has only older registers. The machine must exit then. */
static inline void chaos_set_place(unsigned long ip, unsigned long sp, unsigned long bp)
{
	PT_REGS_IP(current_pt_regs()) = ip;
	PT_REGS_SP(current_pt_regs()) = sp;
	PT_REGS_BP(current_pt_regs()) = bp;
}

/* The page at an address, if it is in memory. Causes no fault. */
static inline struct page *page_at(struct mm_struct *mm, unsigned long address)
{
	pte_t *pte = address < TASK_SIZE ? virt_to_pte(mm, address) : NULL;

	return pte && pte_present(*pte) ? pte_page(*pte) : NULL;
}

/* cover.c */
u8 chaos_uncovered(unsigned long address, u8 byte);
u8 chaos_covered(unsigned long address, u8 byte);
void chaos_cover_call(struct uml_pt_regs *regs);
u64 chaos_time(void);

/* events.c */
bool chaos_allow(u64 number);
void chaos_describe(const char *kind, u64 amount, pid_t other, struct file *file);
void chaos_describe_path(const char *kind, u64 amount, const char *path);
void chaos_log_only_thread(void);
void chaos_log_expired(u64 loop);
void chaos_log_point(u32 node, u32 occurrence, u64 time, u32 count, const char *class);
void chaos_delays(int more);

enum io_kind { IO_NONE, IO_OPEN, IO_CREATE, IO_TRUNCATE, IO_WRITE, IO_RESIZE, IO_SYNC, IO_RENAME, IO_REMOVE, IO_SEND };

struct io {
	/* Whether to report IO_OPEN: an open that changes nothing, of a file that the run writes. */
	bool wants_opens;
	/* By its effect, and by its arguments alone. */
	enum io_kind kind, legacy;
	/* The file is created as by mkstemp(): exclusively, and for its owner alone. */
	bool is_temporary;
	/* For a descriptor the name of its file, nothing for a directory, or the size of a message in a word. */
	char path[256];
};

/* io.c */
extern const char *const chaos_io_names[];
void chaos_decode_io(struct io *io, struct uml_pt_regs *regs);

/* points.c */
bool chaos_io_point(struct uml_pt_regs *regs);

/* cpus.c */
bool chaos_emulate_cpus(struct uml_pt_regs *regs);

/* vary.c */
void chaos_slow_down(void);
void chaos_vary_call(struct uml_pt_regs *regs);

/* What decides how a process is preempted. */
enum runtime { NATIVE, GO, INTERPRETER, JIT };

/* An instruction that is worth a breakpoint. */
enum site_kind { NO_SITE, LOAD, STORE, CALL, ATOMIC, PAUSE, LOOP };

/* The executable mapping of a program or library, and its table of functions. */
struct text {
	struct list_head link;
	unsigned long start, end, bias;
	/* The addresses of .eh_frame_hdr, of .gopclntab and of Go's first function, or 0. */
	unsigned long frames, go, go_start;
	/* Null, or a bit for every four bytes: a function of a standard library or test runner starts there. */
	unsigned long *library;
	/* It is part of the C runtime. */
	bool is_system;
	/* The program has unmapped it, or may write to it. */
	bool is_released;
	/* A bit for each page. */
	unsigned long scanned[];
};

struct site {
	struct hlist_node link;
	struct list_head retired;
	/* Null for a LOOP. */
	struct text *text;
	unsigned long address;
	/* All hits, and those since it was armed. */
	u32 hits, recent;
	pid_t last;
	/* The byte that `int3` replaces. */
	u8 byte;
	u8 kind;
	bool is_armed;
};

/* A process that has had two threads, or a busy loop. */
struct process {
	enum runtime runtime;
	enum { IDLE, SCANNING, PREEMPTED } state;
	struct list_head texts, retired;
	DECLARE_HASHTABLE(sites, 12);
	/* How many more breakpoints it may hit. */
	long traps;
	u32 calls;
	/* A new Go program gets its breakpoints at this address. Its packages would use them up while they start. */
	unsigned long main;
	/* The trapped stores since the last thread started, by a hash of their page. */
	u8 stores[1024];
	/* An address in each mapping to which generated code has written. */
	unsigned long heaps[16];
	u32 heap_count, protections;
};

/* A moment at which a thread may be preempted. */
struct point {
	/* Random numbers for this moment, and for all moments at its instruction. */
	u64 number, place;
	/* The address that the instruction uses, or 0. */
	unsigned long operand;
	/* Another thread was the last one there. */
	bool follows;
	bool is_exit;
};

/* preempt.c */
struct process *chaos_process(bool create);
int chaos_function_rarity(struct text *text, unsigned long address);
bool chaos_wants_site(struct text *text, enum site_kind kind, u64 number);
bool chaos_skips_libraries(void);
bool chaos_has_preempted(void);
void chaos_point(struct point point);
void chaos_preempt_exit(void);
void chaos_preempt_call(long call);
bool chaos_preempt_before_io(struct uml_pt_regs *regs);
void chaos_preempt_after_io(struct uml_pt_regs *regs);

/* breakpoints.c */
struct site *chaos_plant(unsigned long address, u8 byte);
void chaos_may_stray(unsigned long address);
void chaos_disarm(struct site *site);
void chaos_scan(struct process *process, unsigned long from, unsigned long to);
void chaos_earn_traps(struct process *process, int count);
u8 chaos_original(unsigned long address, u8 byte);
void chaos_clean_child(struct task_struct *child);
void chaos_release_code(struct uml_pt_regs *regs);

/* sites.c */
typedef void found_site(struct text *text, unsigned long address, u8 byte, enum site_kind kind);
enum runtime chaos_runtime(void);
void chaos_read_elf(struct text *text, struct file *file, unsigned long offset);
void chaos_find_sites(struct text *text, unsigned long page, found_site *found);
unsigned long chaos_go_main(struct text *text);
unsigned long chaos_operand(struct uml_pt_regs *regs, u8 byte);

/* stores.c */
void chaos_protect_all(struct process *process);
void chaos_protect(unsigned long page);

/* loops.c */
void chaos_loop_hit(struct process *process, struct site *site);

#endif
