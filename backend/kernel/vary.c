// SPDX-License-Identifier: GPL-2.0
/*
 * Exact runs: what differs between real machines, and between two days on one machine.
 *
 * A CPU may be slow, and a thread may stall, but only for half a second at a time: see struct budget.
 * Directories are in the order of a hash, as on ext4. TCP data arrives in the segments of an Ethernet, so a small
 * message is never split. A free port may be chosen twice in a row.
 */

#include <linux/types.h>
#include <linux/dirent.h>
#include <linux/file.h>
#include <linux/jhash.h>
#include <linux/magic.h>
#include <linux/sort.h>
#include <net/tcp.h>
#include <asm/ioctls.h>
#include "chaos_machine.h"

#define BURST (500 * NSEC_PER_MSEC)
/* What a step of work adds to the budget of a slow CPU, and to that of stalls. */
#define SLOW_REFILL (50 * NSEC_PER_USEC)
#define STALL_REFILL NSEC_PER_MSEC
#define SEGMENT 1448

/* Follows each system call and page fault, which are all that shows how much a program computes. */
void chaos_slow_down(void)
{
	struct budget *budget = &this_thread()->slow;
	u64 start = now(), cost = chaos_settings.slow_ns;

	if (!cost)
		return;
	spend(budget, -SLOW_REFILL);
	if (spent(budget) + cost > BURST)
		return;
	chaos_delays(1);
	sleep_until(start + cost);
	spend(budget, cost);
	chaos_charge(cost);
	chaos_delays(-1);
}

static bool is_send(struct uml_pt_regs *regs)
{
	long call = UPT_SYSCALL_NR(regs);

	if (call != __NR_write && call != __NR_writev && call != __NR_sendto && call != __NR_sendmsg)
		return false;
	CLASS(fd, held)(UPT_SYSCALL_ARG1(regs));
	return !fd_empty(held) && sock_from_file(fd_file(held));
}

/* Whether another thread of the node sleeps for about as long, and may then expect this one's work to be done. */
static bool is_awaited(u64 length)
{
	struct task_struct *process, *task;
	u64 start = now();

	guard(rcu)();
	for_each_process_thread(process, task) {
		struct thread *thread = chaos_thread(task);

		if (!task_is_running(task) && is_node(task) && thread->wakes_at > start + length / 16 && thread->wakes_at < start + length)
			return true;
	}
	return false;
}

/* Precedes each sleep with a timeout. `offset` is that of its clock from the monotonic one. */
void chaos_sleeps(struct hrtimer *timer, int mode, long long offset)
{
	u64 time = hrtimer_get_softexpires(timer);

	/* Injected delays are not interruptible. */
	if (!chaos_settings.stall_ns || !(get_current_state() & TASK_INTERRUPTIBLE))
		return;
	this_thread()->wakes_at = mode & HRTIMER_MODE_REL ? now() + time : time - offset;
}

/*
 * A stall matters if a timer expires in it. So it is likeliest while another thread sleeps, and after a message, which
 * often starts a timer. Each case has its own budget, and the first calls of a kind are preferred. Otherwise the
 * start of an interpreter would get all stalls.
 */
static void maybe_stall(struct uml_pt_regs *regs)
{
	static struct budget budgets[3];
	static u8 seen[4096];
	struct thread *thread = this_thread();
	u64 number = next_random(stalls), start = now(), length = chaos_settings.stall_ns;
	enum { AFTER_SEND, AWAITED, OTHER } moment = thread->after_send ? AFTER_SEND : is_awaited(length) ? AWAITED : OTHER;
	u8 *count = &seen[jhash_3words(current->pid, UPT_SYSCALL_NR(regs), moment, 0) % sizeof(seen)];
	struct budget *budget = &budgets[moment];

	thread->wakes_at = 0;
	thread->after_send = is_send(regs) ? 4 : max(thread->after_send, 1) - 1;
	spend(budget, -STALL_REFILL);
	*count += *count < 32;
	if ((u32)number % (*count * (moment == OTHER ? 64 : moment == AWAITED ? 4 : 2)) ||
	    spent(budget) + length > BURST || !chaos_allow(number))
		return;
	spend(budget, length + length / 4);
	chaos_delays(1);
	sleep_until(start + length);
	chaos_delays(-1);
	chaos_describe("stall", length, 0, NULL);
}

static u64 hash_of(const char *name)
{
	return mix(chaos_seed(), jhash(name, strlen(name), 0));
}

static int by_hash(const void *left, const void *right)
{
	const struct linux_dirent64 *const *first = left, *const *second = right;

	return cmp_int(hash_of((*first)->d_name), hash_of((*second)->d_name));
}

/* Sorts the result of one getdents64(). Offsets keep their places, so that the last one leads to the next call. */
static void reorder(int descriptor, void __user *to, size_t size)
{
	static struct linux_dirent64 *entries[SZ_64K / sizeof(struct linux_dirent64)];
	static char bytes[SZ_64K] __aligned(8);
	static s64 offsets[ARRAY_SIZE(entries)];
	static DEFINE_MUTEX(lock);
	CLASS(fd, held)(descriptor);
	struct file *file = fd_file(held);
	unsigned long magic = file ? file_inode(file)->i_sb->s_magic : 0;
	size_t at, count = 0, i;

	guard(mutex)(&lock);
	if ((magic != OVERLAYFS_SUPER_MAGIC && magic != TMPFS_MAGIC && magic != EXT4_SUPER_MAGIC) ||
	    size > sizeof(bytes) || copy_from_user(bytes, to, size))
		return;
	for (at = 0; at < size; at += entries[count++]->d_reclen) {
		entries[count] = (void *)bytes + at;
		offsets[count] = entries[count]->d_off;
		if (entries[count]->d_reclen < sizeof(struct linux_dirent64) || at + entries[count]->d_reclen > size)
			return;
	}
	if (!chaos_allow(hash_of(file->f_path.dentry->d_name.name)))
		return;
	sort(entries, count, sizeof(*entries), by_hash, NULL);
	for (i = 0; i < count; to += entries[i++]->d_reclen) {
		entries[i]->d_off = offsets[i];
		if (copy_to_user(to, entries[i], entries[i]->d_reclen))
			return;
	}
	chaos_describe("directory", 0, 0, file);
}

/* Follows each system call of a node. */
void chaos_vary_call(struct uml_pt_regs *regs)
{
	long call = UPT_SYSCALL_NR(regs), result = UPT_AX(regs);

	if (call == __NR_ioctl && (u32)UPT_SYSCALL_ARG2(regs) == FIONREAD && !result)
		this_leader()->peeks = true;
	if (call == __NR_getdents64 && result > 0 && chaos_settings.directories)
		reorder(UPT_SYSCALL_ARG1(regs), (void __user *)UPT_SYSCALL_ARG2(regs), result);
	if (chaos_settings.stall_ns)
		maybe_stall(regs);
	chaos_slow_down();
}

/*
 * How many bytes a read may return, once its locked TCP socket has data.
 * The rest counts as arriving just afterwards, so the program
 * must not know that it is there: by a peek, or because the connection is closed.
 */
unsigned long chaos_read_size(struct sock *socket, unsigned long size, int flags)
{
	u64 number, ready, part;
	bool *peeks;

	if (!chaos_settings.reads || !is_node(current))
		return size;
	peeks = &this_leader()->peeks;
	*peeks |= flags & MSG_PEEK;
	if (*peeks || flags & MSG_WAITALL || socket->sk_rcvlowat > 1 || socket->sk_shutdown & RCV_SHUTDOWN)
		return size;
	ready = min_t(u64, size, tcp_inq(socket));
	if (ready <= SEGMENT)
		return size;
	number = next_random(reads);
	if (one_in(number, 2) || !chaos_allow(number))
		return size;
	part = SEGMENT * (1 + (number >> 2) % ((ready - 1) / SEGMENT));
	chaos_describe("read", part, 0, NULL);
	/* For edge-triggered epoll. */
	socket->sk_data_ready(socket);
	return part;
}

/* Where the search for a free TCP port starts. */
unsigned int chaos_port_offset(unsigned int offset, unsigned int range)
{
	static u32 last, count;
	u64 number;

	if (!chaos_settings.ports || !is_node(current))
		return offset;
	number = mix(~chaos_seed(), count++);
	if (count > 1 && last < range && one_in(number, 1) && chaos_allow(number))
		chaos_describe("port", 0, 0, NULL);
	else
		last = offset;
	return last;
}
