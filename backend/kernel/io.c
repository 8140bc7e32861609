// SPDX-License-Identifier: GPL-2.0
/*
 * Exact runs: what a system call is about to do to a file or a socket.
 *
 * The flags of an open do not say that: the same call creates a file, truncates it, or changes nothing.
 */

#include <linux/file.h>
#include <linux/magic.h>
#include <linux/namei.h>
#include <linux/socket.h>
#include <linux/uio.h>
#include "chaos_machine.h"

const char *const chaos_io_names[] = {
	[IO_OPEN] = "open", [IO_CREATE] = "create", [IO_TRUNCATE] = "truncate", [IO_WRITE] = "write", [IO_RESIZE] = "resize",
	[IO_SYNC] = "sync", [IO_RENAME] = "rename", [IO_REMOVE] = "remove", [IO_SEND] = "send",
};

static bool is_stored(struct inode *inode)
{
	unsigned long magic = inode->i_sb->s_magic;

	return (magic == EXT4_SUPER_MAGIC || magic == TMPFS_MAGIC || magic == OVERLAYFS_SUPER_MAGIC) && inode->i_nlink;
}

static bool has_changed_since_boot(struct inode *inode)
{
	return (u64)(ktime_get_real_seconds() + 1 - inode_get_ctime_sec(inode)) <= ktime_get_seconds() + 2;
}

static bool read_path(struct io *io, unsigned long address)
{
	long size = strncpy_from_user(io->path, (void __user *)address, sizeof(io->path));

	return size > 0 && size < sizeof(io->path) && !strstarts(io->path, "/dev/") && !strstr(io->path, "__pycache__");
}

static void on_path(struct io *io, enum io_kind kind, unsigned long address)
{
	if (read_path(io, address))
		io->kind = io->legacy = kind;
}

static void on_open(struct io *io, int directory, unsigned long address, int flags, umode_t mode)
{
	bool may_change = flags & (O_CREAT | O_TRUNC);
	struct inode *inode;
	struct path path;

	if (!(may_change || io->wants_opens) || !read_path(io, address))
		return;
	io->legacy = may_change ? IO_CREATE : IO_NONE;
	if (user_path_at(directory, (void __user *)address, LOOKUP_FOLLOW, &path)) {
		io->kind = flags & O_CREAT ? IO_CREATE : IO_NONE;
		io->is_temporary = flags & O_EXCL && !(mode & 077);
		return;
	}
	inode = d_inode(path.dentry);
	if (S_ISREG(inode->i_mode) && is_stored(inode)) {
		if ((flags & (O_TRUNC | O_EXCL)) == O_TRUNC && i_size_read(d_real_inode(path.dentry)))
			io->kind = IO_TRUNCATE;
		else if (io->wants_opens && (may_change || has_changed_since_boot(inode)))
			io->kind = IO_OPEN;
	}
	path_put(&path);
}

/* A directory or a link. */
static void on_entry(struct io *io, int directory, unsigned long address, umode_t mode)
{
	on_open(io, directory, address, O_CREAT | O_EXCL, mode);
	io->legacy = IO_NONE;
}

/* `size` is that of the data, or the one to which the file is resized. */
static void on_file(struct io *io, enum io_kind kind, int descriptor, unsigned long size)
{
	CLASS(fd, held)(descriptor);
	struct dentry *entry = fd_empty(held) ? NULL : fd_file(held)->f_path.dentry;
	const char *name;

	if (!entry)
		return;
	if (entry->d_sb->s_magic == SOCKFS_MAGIC) {
		kind = IO_SEND;
		name = size < 32 ? "tiny" : size < 256 ? "small" : size < 2048 ? "medium" : "large";
	} else if ((d_is_reg(entry) || d_is_dir(entry)) && is_stored(d_inode(entry)) &&
		   strcmp(entry->d_parent->d_name.name, "__pycache__")) {
		name = d_is_dir(entry) ? "" : (const char *)entry->d_name.name;
	} else {
		return;
	}
	strscpy(io->path, name);
	io->legacy = kind;
	io->kind = kind == IO_RESIZE && size < i_size_read(d_real_inode(entry)) ? IO_TRUNCATE : kind;
}

static unsigned long size_of_parts(struct iovec __user *parts, unsigned long count)
{
	unsigned long sum = 0, size, i;

	for (i = 0; i < min(count, 8UL) && !get_user(size, &parts[i].iov_len); i++)
		sum += size;
	return sum;
}

/* `io` is empty but for `wants_opens`. May sleep. */
void chaos_decode_io(struct io *io, struct uml_pt_regs *regs)
{
	unsigned long first = UPT_SYSCALL_ARG1(regs), second = UPT_SYSCALL_ARG2(regs), third = UPT_SYSCALL_ARG3(regs);
	struct user_msghdr message;

	switch (UPT_SYSCALL_NR(regs)) {
	case __NR_write: case __NR_pwrite64: case __NR_sendto:
		return on_file(io, IO_WRITE, first, third);
	case __NR_writev: case __NR_pwritev: case __NR_pwritev2:
		return on_file(io, IO_WRITE, first, size_of_parts((void __user *)second, third));
	case __NR_sendmsg:
		if (!copy_from_user(&message, (void __user *)second, sizeof(message)))
			on_file(io, IO_WRITE, first, size_of_parts(message.msg_iov, message.msg_iovlen));
		return;
	case __NR_fsync: case __NR_fdatasync:
		return on_file(io, IO_SYNC, first, 0);
	case __NR_ftruncate:
		return on_file(io, IO_RESIZE, first, second);
	case __NR_fallocate:
		return on_file(io, IO_RESIZE, first, ULONG_MAX);
	case __NR_open:
		return on_open(io, AT_FDCWD, first, second, third);
	case __NR_openat:
		return on_open(io, first, second, third, UPT_SYSCALL_ARG4(regs));
	case __NR_mkdir:
		return on_entry(io, AT_FDCWD, first, second);
	case __NR_mkdirat:
		return on_entry(io, first, second, third);
	case __NR_link: case __NR_symlink:
		return on_entry(io, AT_FDCWD, second, 0777);
	case __NR_symlinkat:
		return on_entry(io, second, third, 0777);
	case __NR_linkat:
		return on_entry(io, third, UPT_SYSCALL_ARG4(regs), 0777);
	case __NR_rename:
		return on_path(io, IO_RENAME, first);
	case __NR_renameat: case __NR_renameat2:
		return on_path(io, IO_RENAME, second);
	case __NR_unlink:
		return on_path(io, IO_REMOVE, first);
	case __NR_unlinkat:
		return on_path(io, IO_REMOVE, second);
	}
}
