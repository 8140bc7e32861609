/* SPDX-License-Identifier: GPL-2.0 */
/* Exact runs, the disks of nodes: what the hooks call, and what disk.c and files.c share. */
#ifndef __CHAOS_DISK_H__
#define __CHAOS_DISK_H__

#include <linux/mutex.h>
#include <linux/types.h>
#include <linux/xarray.h>

struct dentry;
struct file;
struct inode;
struct net;
struct super_block;

/* The hooks, in files.c. */
void chaos_created(struct inode *inode);
void chaos_linked(struct inode *inode, struct dentry *to);
void chaos_renamed(struct dentry *from, struct dentry *to);
int chaos_before_fsync(struct file *file);
void chaos_after_fsync(struct file *file, int error);
void chaos_syncfs(struct super_block *sb);
void chaos_accepted(void);
void chaos_accessed(struct file *file, bool writes);
void chaos_mapped(struct file *file, unsigned long prot, unsigned long flags);

/*
 * The ioctls of /dev/chaos-disk, where each open file is one disk. backend/sys/src/disk.rs has the same
 * numbers and structures, and says what each does.
 */
enum {
	CHAOS_CREATE = 0xc400,
	CHAOS_WATCH,
	CHAOS_CONFIGURE,
	CHAOS_STATUS,
	CHAOS_WRITE_BACK,
	CHAOS_CUT_POWER,
	CHAOS_POWER_ON,
	CHAOS_IS_UNSYNCED,
	CHAOS_START,
	CHAOS_NEXT_OUTSIDE,
	CHAOS_EVICT,
	CHAOS_LIST_UNSYNCED,
};

struct chaos_settings {
	u64 flush_ns;
	u64 fsync_ns;
	u64 broken;
	u64 unreadable;
};

struct chaos_status {
	u64 delayed;
	u64 failed;
	u64 failed_reads;
	/* Since the last error after the node's start; U64_MAX if there was none. */
	u64 error_age_ns;
};

/* Which of some pages or sectors are chosen. */
enum { CHAOS_NONE, CHAOS_PREFIX, CHAOS_PAGES, CHAOS_SECTORS };

struct chaos_choice {
	u64 seed;
	u64 pattern;
	/* Any descriptor in the disk's file system. */
	u64 fd;
	/* For CHAOS_LIST_UNSYNCED: room for so many pages. */
	struct chaos_unsynced __user *pages;
	u64 room;
};

/* A page of a file, with one bit for each of its sectors that is not durable. */
struct chaos_unsynced {
	u64 inode, index, sectors;
};

struct chaos_disk {
	struct list_head link;
	struct gendisk *gendisk;
	struct mutex lock;
	struct chaos_settings settings;
	bool off;
	u64 delayed, failed, failed_reads;
	u64 error_at;
	/* A write has failed since the node's start. */
	bool has_stale_pages;

	/* What a read returns, by page number. A page's `private` has the sectors of file data that are in the cache. */
	struct xarray pages;
	/* The writes since the last flush, oldest first. */
	struct list_head cache;
	unsigned long cached;

	/* Directory entries: `struct entry` by inode number, and a logical clock that orders them. */
	struct xarray entries;
	u64 clock, synced;
	/* The node has not started since the last power cut. */
	bool recovering;

	/* Files elsewhere: the node, and for each file that it wrote the number of power cuts before that. */
	struct net *net;
	bool serving;
	unsigned long cuts;
	struct xarray written;
	struct list_head read_back;
};

/* disk.c */
extern struct list_head chaos_disks;
struct chaos_disk *chaos_disk_of(struct super_block *sb);
u64 chaos_next(u64 *state);
void chaos_note_error(struct chaos_disk *disk);
bool chaos_sleep(u64 ns, int state);

/* files.c */
void chaos_write_back(struct super_block *sb, u64 pattern, u64 seed);
long chaos_list_unsynced(struct chaos_disk *disk, struct super_block *sb, struct chaos_choice *choice);
void chaos_evict(struct super_block *sb);
void chaos_drop_pages(struct super_block *sb);
bool chaos_is_unsynced(struct chaos_disk *disk, struct dentry *dentry);
long chaos_next_outside(struct chaos_disk *disk, char __user *to);

#endif
