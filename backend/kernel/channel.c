// SPDX-License-Identifier: GPL-2.0
/*
 * Exact runs, the kernel's side: /dev/chaos-host, through which the first process talks to chaos.
 *
 * The whole machine stands still while it waits for the host, and each call transfers all that it asks for. So the
 * host's timing has no effect on the run.
 */

#include <linux/fs.h>
#include <linux/miscdevice.h>
#include <linux/mutex.h>
#include <linux/sched.h>
#include <linux/uaccess.h>
#include <chaos.h>

#define LONGEST_INPUT (256UL << 20)

static char buffer[64 << 10];
static DEFINE_MUTEX(lock);

/* The unread bytes of the current input. They leave the socket at once, because cover.c may need it for a question. */
static char *input, *unread;
static unsigned long left;

/* The first read of an input waits for it, and returns its length as 8 bytes. */
static ssize_t read_input(struct file *file, char __user *to, size_t room, loff_t *place)
{
	guard(mutex)(&lock);
	if (!left) {
		if (room != sizeof(left))
			return -EINVAL;
		left = chaos_await_input();
		BUG_ON(left > LONGEST_INPUT);
		unread = input = input ?: chaos_host_memory(LONGEST_INPUT);
		chaos_receive(input, left);
		return copy_to_user(to, &left, room) ? -EFAULT : room;
	}
	room = min(room, left);
	if (copy_to_user(to, unread, room))
		return -EFAULT;
	unread += room;
	left -= room;
	return room;
}

static ssize_t write_output(struct file *file, const char __user *from, size_t size, loff_t *place)
{
	size_t done, part;

	guard(mutex)(&lock);
	for (done = 0; done < size; done += part) {
		part = min(size - done, sizeof(buffer));
		if (copy_from_user(buffer, from + done, part))
			return -EFAULT;
		chaos_send(buffer, part);
	}
	return size;
}

/* Nodes are root, too. */
static int open_channel(struct inode *inode, struct file *file)
{
	return task_tgid_nr(current) == 1 ? nonseekable_open(inode, file) : -EPERM;
}

static const struct file_operations operations = { .open = open_channel, .read = read_input, .write = write_output };

static struct miscdevice device = { .minor = MISC_DYNAMIC_MINOR, .name = "chaos-host", .fops = &operations };
builtin_misc_device(device);
