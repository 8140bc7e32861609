// SPDX-License-Identifier: GPL-2.0
/*
 * Exact runs: shared mappings of the host's files.
 *
 * An overlay copies a file when it is first opened for writing, and an earlier mapping keeps showing the original. So a
 * small file is copied before it is mapped. For a large one, such a write ends the run without a verdict.
 */

#include <linux/cred.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <linux/mman.h>
#include <linux/sizes.h>
#include <linux/xattr.h>
#include <chaos.h>
#include <chaos_overlay.h>
#include "overlayfs.h"

/* A copy takes the guest's memory, and runtimes map large files that nobody writes. */
#define LARGEST_COPY SZ_2M
/* Among the flags of an overlay's inode: its original has had a shared mapping. */
#define WAS_MAPPED 31

/* The host's inode behind a regular file of an overlay, or NULL. */
static struct inode *original_of(struct file *file)
{
	struct inode *lower = file->f_op == &ovl_file_operations ? ovl_inode_lowerdata(file_inode(file)) : NULL;

	return lower && lower->i_sb->s_magic == HOSTFS_SUPER_MAGIC ? lower : NULL;
}

void chaos_copy_before_mapping(struct file *file, unsigned long flags)
{
	struct inode *original = file && (flags & MAP_SHARED) ? original_of(file) : NULL;

	if (!original)
		return;
	if (i_size_read(original) <= LARGEST_COPY)
		ovl_copy_up_with_data(file_dentry(file));
	if (ovl_inode_upper(file_inode(file)))
		chaos_map_copy(file);
	else
		ovl_set_flag(WAS_MAPPED, file_inode(file));
}

void chaos_check_mappings(struct file *file)
{
	if ((file->f_mode & FMODE_WRITE) && ovl_test_flag(WAS_MAPPED, file_inode(file)) &&
	    mapping_mapped(original_of(file)->i_mapping))
		chaos_host_failed("`%.60s` was opened for writing while it was mapped, which an exact run supports only up to 2 MiB: "
				  "let the program work on a copy", file_dentry(file)->d_name.name);
}
