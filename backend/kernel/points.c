// SPDX-License-Identifier: GPL-2.0
/*
 * Exact runs: I/O points, the moments before a node changes a file or sends a message.
 *
 * The class of a point is its operation and the thread's previous one, without numbers: `sync:log.#>rename:log.#`. A
 * sample of the points is logged, which takes no time. The tester can arm a class. The next thread that reaches it is
 * held, and the tester injects a fault meanwhile.
 */

#include <linux/ctype.h>
#include <linux/file.h>
#include <linux/jhash.h>
#include <linux/magic.h>
#include <linux/moduleparam.h>
#include <linux/nsproxy.h>
#include <linux/socket.h>
#include <linux/uio.h>
#include "chaos_machine.h"

#define CLASS_SIZE (2 * OPERATION_SIZE)
#define MOST_LOGGED 8192
/* Longer than the tester needs to inject a fault. */
#define HOLD (5 * NSEC_PER_MSEC)

/* The tester reads the number of each fault whose point is reached from this pipe. */
static struct file *to_tester;
static struct inode *tester;
/* The beginning of the plan's time. */
static u64 start;
/* By the number of the node. */
static struct net *networks[32];

static struct arm {
	/* 0 if it is free. */
	u32 node;
	u32 fault;
	char class[CLASS_SIZE];
} arms[32];

/* By a hash of node and class, since a thread was last held. */
static struct count {
	u32 hits;
	u64 last;
} counts[16384];

static int add_node(u32 node, pid_t pid)
{
	struct task_struct *task;

	guard(rcu)();
	task = find_task_by_vpid(pid);
	if (node < ARRAY_SIZE(networks) && task && task->nsproxy)
		networks[node] = task->nsproxy->net_ns;
	return 0;
}

static int control(const char *text, const struct kernel_param *param)
{
	struct arm arm;
	u32 first, second;
	int i;

	if (sscanf(text, "node %u %u", &first, &second) == 2)
		return add_node(first, second);
	if (sscanf(text, "start %u", &first) == 1) {
		to_tester = fget(first);
		tester = file_inode(rcu_dereference_raw(current->mm->exe_file));
		start = now();
		return 0;
	}
	if (sscanf(text, "arm %u %u %95s", &arm.fault, &arm.node, arm.class) != 3)
		return -EINVAL;
	for (i = 0; i < ARRAY_SIZE(arms) && arms[i].node; i++)
		;
	if (i == ARRAY_SIZE(arms))
		return -ENOSPC;
	arms[i] = arm;
	return 0;
}
module_param_call(control, control, NULL, NULL, 0200);

/* Each word with a digit becomes `#`, because it is a counter or random. */
static bool named(char *to, const char *operation, const char *name)
{
	int size = sprintf(to, "%s:", operation), word = size;
	bool has_digit = false;

	for (; size < OPERATION_SIZE - 2; name++) {
		if (isascii(*name) && isalnum(*name)) {
			has_digit |= isdigit(*name);
			size = has_digit ? word : size;
			to[size++] = has_digit ? '#' : *name;
		} else if (*name) {
			to[size++] = strchr(".-", *name) ? *name : '_';
			word = size;
			has_digit = false;
		} else {
			break;
		}
	}
	to[size] = 0;
	return true;
}

static bool on_path(char *to, const char *operation, unsigned long address)
{
	char path[256];
	long size = strncpy_from_user(path, (void __user *)address, sizeof(path));

	return size > 0 && size < sizeof(path) && !strstarts(path, "/dev/") && !strstr(path, "__pycache__") &&
	       named(to, operation, kbasename(path));
}

static bool on_file(char *to, const char *operation, int descriptor, unsigned long size)
{
	CLASS(fd, held)(descriptor);
	struct file *file = fd_file(held);
	unsigned long magic = file ? file_inode(file)->i_sb->s_magic : 0;

	if (magic == SOCKFS_MAGIC)
		return named(to, "send", size < 32 ? "tiny" : size < 256 ? "small" : size < 2048 ? "medium" : "large");
	if ((magic != EXT4_SUPER_MAGIC && magic != TMPFS_MAGIC && magic != OVERLAYFS_SUPER_MAGIC) || !file_inode(file)->i_nlink ||
	    !strcmp(file->f_path.dentry->d_parent->d_name.name, "__pycache__"))
		return false;
	if (d_is_dir(file->f_path.dentry))
		return named(to, operation, "");
	return d_is_reg(file->f_path.dentry) && named(to, operation, file->f_path.dentry->d_name.name);
}

static unsigned long size_of_parts(struct iovec __user *parts, unsigned long count)
{
	unsigned long sum = 0, size, i;

	for (i = 0; i < min(count, 8UL) && !get_user(size, &parts[i].iov_len); i++)
		sum += size;
	return sum;
}

/* Returns false if the system call is no point. */
static bool classify(char *to, struct uml_pt_regs *regs)
{
	unsigned long first = UPT_SYSCALL_ARG1(regs), second = UPT_SYSCALL_ARG2(regs), third = UPT_SYSCALL_ARG3(regs);
	struct user_msghdr message;

	switch (UPT_SYSCALL_NR(regs)) {
	case __NR_write: case __NR_pwrite64: case __NR_sendto:
		return on_file(to, "write", first, third);
	case __NR_writev: case __NR_pwritev: case __NR_pwritev2:
		return on_file(to, "write", first, size_of_parts((void __user *)second, third));
	case __NR_sendmsg:
		return !copy_from_user(&message, (void __user *)second, sizeof(message)) &&
		       on_file(to, "write", first, size_of_parts(message.msg_iov, message.msg_iovlen));
	case __NR_fsync: case __NR_fdatasync:
		return on_file(to, "sync", first, 0);
	case __NR_ftruncate: case __NR_fallocate:
		return on_file(to, "resize", first, 0);
	case __NR_open:
		return second & (O_CREAT | O_TRUNC) && on_path(to, "create", first);
	case __NR_openat:
		return third & (O_CREAT | O_TRUNC) && on_path(to, "create", second);
	case __NR_rename:
		return on_path(to, "rename", first);
	case __NR_renameat: case __NR_renameat2:
		return on_path(to, "rename", second);
	case __NR_unlink:
		return on_path(to, "remove", first);
	case __NR_unlinkat:
		return on_path(to, "remove", second);
	}
	return false;
}

/* 0 for clients, and for chaos itself when it starts a container. */
static u32 this_node(void)
{
	u32 node = ARRAY_SIZE(networks) - 1;

	while (node && networks[node] != current->nsproxy->net_ns)
		node--;
	return node && file_inode(rcu_dereference_raw(current->mm->exe_file)) != tester ? node : 0;
}

static void sample(u32 node, const char *class)
{
	static u32 logged;
	struct count *count = &counts[jhash(class, strlen(class), node) % ARRAY_SIZE(counts)];

	if (is_power_of_2(++count->hits) && logged++ < MOST_LOGGED)
		chaos_log_point(node, count->last, now() - start, count->hits, class);
	count->last = now() - start;
}

static void hold(struct arm *arm)
{
	char line[16];

	arm->node = 0;
	memset(counts, 0, sizeof(counts));
	kernel_write(to_tester, line, sprintf(line, "%u\n", arm->fault), NULL);
	sleep_until(now() + HOLD);
}

/* Precedes each system call. Returns true if a signal comes first: the call is then restarted. */
bool chaos_io_point(struct uml_pt_regs *regs)
{
	char operation[OPERATION_SIZE], class[CLASS_SIZE], *previous = this_thread()->operation;
	u32 node = to_tester ? this_node() : 0;
	int i;

	if (!node || !classify(operation, regs))
		return false;
	sprintf(class, "%s>%s", previous, operation);
	for (i = 0; i < ARRAY_SIZE(arms); i++) {
		if (arms[i].node != node || strcmp(arms[i].class, class))
			continue;
		hold(&arms[i]);
		if (signal_pending(current)) {
			UPT_AX(regs) = -ERESTARTNOINTR;
			return true;
		}
	}
	sample(node, class);
	strscpy(previous, operation, OPERATION_SIZE);
	return false;
}
