// SPDX-License-Identifier: GPL-2.0
/*
 * Exact runs: I/O points, the moments before a node changes a file or sends a message.
 *
 * The class of a point is its operation and the thread's previous one, with `#` for numbers and `*` for random names:
 * `sync:log.#>rename:log.#`. A sample of the points is logged, which takes no time. The tester can arm a class from its
 * nth occurrence on. The next thread that reaches it is held, and the tester injects a fault meanwhile.
 *
 * Plans without an occurrence may name a *legacy* class, which masks only words with digits, and takes each open with
 * O_CREAT or O_TRUNC for a creation. Saved regressions have them.
 */

#include <linux/ctype.h>
#include <linux/file.h>
#include <linux/jhash.h>
#include <linux/moduleparam.h>
#include <linux/nsproxy.h>
#include "chaos_machine.h"

#define CLASS_SIZE (2 * OPERATION_SIZE)
#define MOST_LOGGED 8192
/* The XXXXXX of mkstemp(). */
#define SHORTEST_RANDOM 6
/* How many names of one shape are told apart. */
#define MOST_ALIKE 4
/* Longer than the tester needs to inject a fault. */
#define HOLD (5 * NSEC_PER_MSEC)

/* The tester reads the number of each fault whose point is reached from this pipe. */
static struct file *to_tester;
static struct inode *tester;
/* The beginning of the plan's time. */
static u64 start;
/* By the number of the node. */
static struct net *networks[32];
static struct thread *last_to_truncate[ARRAY_SIZE(networks)];

static struct arm {
	/* 0 if it is free. */
	u32 node;
	u32 fault;
	/* 0 for any. */
	u32 occurrence;
	char class[CLASS_SIZE];
} arms[32];

/* By a hash of node and class: its points since the start, and since a thread was last held. */
static u32 occurrences[16384], recent[ARRAY_SIZE(occurrences)];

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
	if (sscanf(text, "arm %u %u %u %95s", &arm.fault, &arm.node, &arm.occurrence, arm.class) != 4)
		return -EINVAL;
	for (i = 0; i < ARRAY_SIZE(arms) && arms[i].node; i++)
		;
	if (i == ARRAY_SIZE(arms))
		return -ENOSPC;
	arms[i] = arm;
	return 0;
}
module_param_call(control, control, NULL, NULL, 0200);

static u32 hash_of(const char *text, u32 seed)
{
	return jhash(text, strlen(text), seed);
}

/* What is replaced in a name. Each includes those before it. */
enum mask {
	/* Words with a digit. */
	DIGITS,
	/* Beside those, words that are hexadecimal, as in a UUID. */
	NUMBERS,
	/* All between dots and dashes that is long enough to be random. */
	LONG_PARTS,
};

static void format(char *to, enum io_kind kind, const char *name, enum mask mask)
{
	bool may_be_hex = mask >= NUMBERS && strpbrk(name, "0123456789");
	int size = sprintf(to, "%s:", chaos_io_names[kind]), length;

	for (; *name && size < OPERATION_SIZE - 2; name += length) {
		bool has_digit = false, is_hex = may_be_hex;

		for (length = 0; isascii(name[length]) && isalnum(name[length]); length++) {
			has_digit |= isdigit(name[length]);
			is_hex &= isxdigit(name[length]);
		}
		if (mask == LONG_PARTS && strcspn(name, ".-") >= SHORTEST_RANDOM) {
			length = strcspn(name, ".-");
			to[size++] = '*';
		} else if (has_digit || (is_hex && length >= 4)) {
			to[size++] = '#';
		} else if (length) {
			size += scnprintf(to + size, OPERATION_SIZE - 1 - size, "%.*s", length, name);
		} else {
			length = 1;
			to[size++] = strchr(".-", *name) ? *name : '_';
		}
	}
	to[size] = 0;
}

/* Whether the node has already created several other names of this length that differ only in their long parts. */
static bool is_one_of_many(u32 node, const char *name)
{
	static u32 shapes[4096][MOST_ALIKE];
	char text[OPERATION_SIZE];
	u32 *alike, hash;
	int i;

	format(text, IO_CREATE, name, LONG_PARTS);
	alike = shapes[hash_of(text, node << 8 | strlen(name)) % ARRAY_SIZE(shapes)];
	format(text, IO_CREATE, name, NUMBERS);
	hash = hash_of(text, 0);
	for (i = 0; i < MOST_ALIKE; i++) {
		alike[i] = alike[i] ?: hash;
		if (alike[i] == hash)
			return false;
	}
	return true;
}

/* Its letters do not show that a name is random, so that is decided when the file is created. */
static bool is_random(u32 node, struct io *io)
{
	static u32 known[16384];
	const char *name = kbasename(io->path);
	u32 hash = hash_of(name, node), *slot = &known[hash % ARRAY_SIZE(known)];

	if (io->kind == IO_CREATE && (io->is_temporary || is_one_of_many(node, name)))
		*slot = hash;
	return io->kind != IO_SEND && *slot == hash;
}

/* 0 for clients, and for chaos itself when it starts a container. */
static u32 this_node(void)
{
	u32 node = ARRAY_SIZE(networks) - 1;

	while (node && networks[node] != current->nsproxy->net_ns)
		node--;
	return node && file_inode(rcu_dereference_raw(current->mm->exe_file)) != tester ? node : 0;
}

/* The thread whose last operation precedes this one. In a pool, one thread truncates a file and another writes it. */
static struct thread *predecessor(u32 node, enum io_kind kind, const char *operation)
{
	struct thread *other = last_to_truncate[node];

	if (kind == IO_WRITE && other && strstarts(other->operation, "truncate:") &&
	    !strcmp(strchr(other->operation, ':'), strchr(operation, ':')))
		return other;
	return this_thread();
}

/* Holds the thread for each fault that waits for this point. Returns whether it has a signal after that. */
static bool hold(u32 node, const char *class, u32 occurrence)
{
	struct arm *arm;
	char line[16];

	for (arm = arms; arm < arms + ARRAY_SIZE(arms); arm++) {
		if (arm->node != node || arm->occurrence > occurrence || strcmp(arm->class, class))
			continue;
		arm->node = 0;
		memset(recent, 0, sizeof(recent));
		kernel_write(to_tester, line, sprintf(line, "%u\n", arm->fault), NULL);
		sleep_until(now() + HOLD);
		if (signal_pending(current))
			return true;
	}
	return false;
}

/* Returns false if a signal interrupts it. */
static bool pass(u32 node, struct io *io)
{
	char operation[OPERATION_SIZE], class[CLASS_SIZE];
	struct thread *previous;
	static u32 logged;
	u32 index;

	format(operation, io->kind, kbasename(io->path), is_random(node, io) ? LONG_PARTS : NUMBERS);
	previous = predecessor(node, io->kind, operation);
	sprintf(class, "%s>%s", previous->operation, operation);
	index = hash_of(class, node) % ARRAY_SIZE(occurrences);
	if (hold(node, class, occurrences[index] + 1))
		return false;
	occurrences[index]++;
	if (is_power_of_2(++recent[index]) && logged++ < MOST_LOGGED)
		chaos_log_point(node, occurrences[index], now() - start, recent[index], class);
	strscpy(previous->operation, operation);
	strscpy(this_thread()->operation, operation);
	if (io->kind == IO_TRUNCATE)
		last_to_truncate[node] = this_thread();
	return true;
}

static bool pass_legacy(u32 node, struct io *io)
{
	char operation[OPERATION_SIZE], class[CLASS_SIZE];

	format(operation, io->legacy, kbasename(io->path), DIGITS);
	sprintf(class, "%s>%s", this_thread()->legacy_operation, operation);
	if (hold(node, class, 0))
		return false;
	strscpy(this_thread()->legacy_operation, operation);
	return true;
}

/* Precedes each system call. Returns true if a signal comes first: the call is then restarted. */
bool chaos_io_point(struct uml_pt_regs *regs)
{
	u32 node = to_tester ? this_node() : 0;
	struct io io = {};

	if (!node)
		return false;
	chaos_decode_io(&io, regs);
	if ((!io.legacy || pass_legacy(node, &io)) && (!io.kind || pass(node, &io)))
		return false;
	UPT_AX(regs) = -ERESTARTNOINTR;
	return true;
}
