// SPDX-License-Identifier: GPL-2.0
/*
 * Exact runs, the kernel's side: virtual time for programs that read the processor's counter, and noise.
 *
 * Without noise, computing takes no time, so requests never overlap and races stay hidden. With
 * `chaos.noise=SEED,COST,SWITCH,PAUSE`, each system call of a node costs up to COST nanoseconds, and after one
 * in SWITCH the thread loses its processor for up to PAUSE. All is drawn from SEED alone.
 */

#include <linux/hrtimer.h>
#include <linux/mm.h>
#include <linux/moduleparam.h>
#include <linux/nsproxy.h>
#include <linux/pid_namespace.h>
#include <linux/reboot.h>
#include <linux/sched.h>
#include <linux/sched/signal.h>
#include <linux/time-internal.h>
#include <linux/time_namespace.h>
#include <linux/timekeeping.h>
#include <linux/uaccess.h>
#include <as-layout.h>
#include <chaos.h>
#include <kern_util.h>
#include <os.h>
#include <stub-data.h>

/* The exit code of a run that was given up. */
#define GAVE_UP 75

static struct {
	u64 seed;
	u32 cost;
	u32 change;
	u32 pause;
} noise;

static int set_noise(const char *text, const struct kernel_param *param)
{
	u64 seed;
	u32 cost = 0, change = 0, pause = 0;

	if (sscanf(text, "%llu,%u,%u,%u", &seed, &cost, &change, &pause) < 1)
		return -EINVAL;
	noise.seed = seed;
	noise.cost = cost;
	noise.change = change;
	noise.pause = pause;
	return 0;
}

static int get_noise(char *text, const struct kernel_param *param)
{
	return sprintf(text, "%llu,%u,%u,%u\n", noise.seed, noise.cost, noise.change,
		       noise.pause);
}

static const struct kernel_param_ops noise_ops = { .set = set_noise, .get = get_noise };
module_param_cb(noise, &noise_ops, NULL, 0644);

/* What is known of each thread, by its number. */
static struct thread {
	/* How many numbers it has drawn. */
	u32 drawn;
	/* How often it was found spinning since its last system call. */
	u8 spins;
	/* Until then it is not made to pause again. */
	u64 busy_until;
} threads[1024];

static struct thread *this_thread(void)
{
	return &threads[task_pid_nr(current) % ARRAY_SIZE(threads)];
}

/*
 * The draws of a thread depend on the thread alone. So a run in which one does more or less than before keeps
 * the draws of all others, and a failure survives when its history is made smaller. The rest is splitmix64.
 */
static u64 draw(void)
{
	u64 count = ((u64)task_pid_nr(current) << 32) + ++this_thread()->drawn;
	u64 number = noise.seed + count * 0x9e3779b97f4a7c15ULL;

	number = (number ^ (number >> 30)) * 0xbf58476d1ce4e5b9ULL;
	number = (number ^ (number >> 27)) * 0x94d049bb133111ebULL;
	return number ^ (number >> 31);
}

static void sleep_for(u64 ns, int state)
{
	ktime_t time = ns_to_ktime(ns);

	set_current_state(state);
	schedule_hrtimeout(&time, HRTIMER_MODE_REL);
}

/*
 * Once in noise.change calls the thread pauses. Short and long pauses are equally likely. It has three quarters
 * of the time for itself, because a server that is merely slow shows nothing.
 */
static void maybe_pause(u64 number)
{
	struct thread *thread = this_thread();
	u64 now = ktime_get_mono_fast_ns();
	u64 pause = noise.pause >> (number & 0xff) % 10;

	if (!noise.change || (number >> 8) % noise.change || now < thread->busy_until)
		return;
	thread->busy_until = now + 4 * pause;
	sleep_for(pause, TASK_UNINTERRUPTIBLE);
}

/* The tester is in the first PID namespace, and the nodes are in others. Noise is for them. */
static bool is_noisy(void)
{
	return noise.cost && task_active_pid_ns(current) != &init_pid_ns;
}

/* Follows each system call. */
void chaos_syscall(void)
{
	u64 number;

	this_thread()->spins = 0;
	if (!is_noisy())
		return;
	number = draw();
	time_travel_ndelay((number >> 32) % noise.cost);
	maybe_pause(number);
}

/* Follows each page fault of a program, so that threads also change places between system calls. */
void chaos_fault(void)
{
	if (is_noisy())
		maybe_pause(draw());
}

/*
 * The thread repeats the same few instructions until another one changes the memory (see host.c). So others
 * must run. It sleeps longer each time, because it takes real time to notice that a thread spins.
 */
void chaos_spin(void)
{
	u8 *count = &this_thread()->spins;

	sleep_for(1000ULL << *count, TASK_INTERRUPTIBLE);
	if (*count < 20)
		++*count;
}

/* Ends the run: the thread computes for ever, and virtual time stands still. */
void chaos_give_up(unsigned long seconds)
{
	os_warn("chaos: %s computed for %lu s without a system call\n", current->comm, seconds);
	uml_exitcode = GAVE_UP;
	machine_power_off();
}

/* Answers `rdtsc` and `rdtscp` with virtual time, one tick a nanosecond. Go seeds its scheduler from it. */
int chaos_answer_tsc(struct uml_pt_regs *regs)
{
	unsigned char op[3];
	u64 now;

	if (copy_from_user(op, (void __user *)UPT_IP(regs), sizeof(op)))
		return 0;
	if (op[0] == 0x0f && op[1] == 0x31) {
		UPT_IP(regs) += 2;
	} else if (op[0] == 0x0f && op[1] == 0x01 && op[2] == 0xf9) {
		UPT_IP(regs) += 3;
		UPT_CX(regs) = 0;
	} else {
		return 0;
	}
	/* A loop that waits for the counter must come to an end. */
	time_travel_ndelay(100);
	now = ktime_get_mono_fast_ns();
	UPT_AX(regs) = now & 0xffffffff;
	UPT_DX(regs) = now >> 32;
	return 1;
}

/* The C library may read the host's clock until now. Later only virtual time counts. */
static int __init forbid_tsc(void)
{
	if (time_travel_mode == TT_MODE_INFCPU)
		chaos_forbid_tsc();
	return 0;
}
late_initcall(forbid_tsc);

/* Tells the functions of the vDSO where the clock is: see clock.h. */
void chaos_place_clock(unsigned long *vdso)
{
	int i;

	for (i = 0; i < PAGE_SIZE / sizeof(*vdso); i++)
		if (vdso[i] == CHAOS_CLOCK_ADDRESS)
			vdso[i] = STUB_DATA + offsetof(struct stub_data, clock);
}

unsigned long long chaos_time_left(void);

/* Precedes each time that a program runs. */
void chaos_start_clock(struct chaos_clock *clock)
{
	unsigned long flags;
	u64 now;

	clock->passed = 0;
	clock->left = 0;
	if (!current->nsproxy || current->nsproxy->time_ns != &init_time_ns)
		return;
	/* The kernel's own readings take time, except with interrupts off. */
	local_irq_save(flags);
	now = ktime_get_mono_fast_ns();
	clock->monotonic = now;
	clock->realtime = ktime_mono_to_real(now);
	clock->boottime = ktime_mono_to_any(now, TK_OFFS_BOOT);
	clock->left = chaos_time_left();
	local_irq_restore(flags);
}

void chaos_stop_clock(struct chaos_clock *clock)
{
	if (clock->passed)
		time_travel_ndelay(clock->passed);
}

/*
 * Precedes each time that a program runs. A loop must reach the kernel now and then, or time would stand still. A
 * tracer or a filter must see every call.
 */
void chaos_identify(struct chaos_stub *stub)
{
	bool is_watched = current->ptrace || test_thread_flag(TIF_SECCOMP);

	stub->pid = task_tgid_vnr(current);
	stub->tid = task_pid_vnr(current);
	stub->answers = is_watched ? 0 : 64;
}
