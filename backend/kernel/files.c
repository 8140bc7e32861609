// SPDX-License-Identifier: GPL-2.0
/*
 * Exact runs: what the disks of disk.c need to know above the block layer. That is the page cache, fsync,
 * directory entries that were never fsynced, and files that a node keeps elsewhere.
 */

#include <linux/blkdev.h>
#include <linux/buffer_head.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <linux/mman.h>
#include <linux/nsproxy.h>
#include <linux/pagemap.h>
#include <linux/pid_namespace.h>
#include <linux/sched.h>
#include <linux/slab.h>
#include <linux/uaccess.h>
#include <chaos_disk.h>

/* The page cache */

/* Returns the regular file after `last` that is in memory, and releases `last`. */
static struct inode *next_file(struct super_block *sb, struct inode *last)
{
	struct inode *inode = list_prepare_entry(last, &sb->s_inodes, i_sb_list), *found = NULL;

	spin_lock(&sb->s_inode_list_lock);
	list_for_each_entry_continue(inode, &sb->s_inodes, i_sb_list) {
		if (S_ISREG(inode->i_mode) && igrab(inode)) {
			found = inode;
			break;
		}
	}
	spin_unlock(&sb->s_inode_list_lock);
	iput(last);
	return found;
}

#define for_each_file(inode, sb) for (inode = NULL; (inode = next_file(sb, inode));)

/* Each folio is one page, because the kernel is built without huge pages. */
#define for_each_dirty_page(inode, index, folio) \
	xa_for_each_marked(&(inode)->i_mapping->i_pages, index, folio, PAGECACHE_TAG_DIRTY)

static u64 dirty_pages_of(struct inode *inode)
{
	unsigned long index;
	u64 count = 0;
	void *folio;

	for_each_dirty_page(inode, index, folio)
		count++;
	return count;
}

/* Writes some dirty pages of each file to the disk's cache. */
void chaos_write_back(struct super_block *sb, u64 pattern, u64 seed)
{
	struct inode *inode;

	for_each_file(inode, sb) {
		/* The choice for one file does not depend on the others. */
		u64 state = seed + inode->i_ino, left = dirty_pages_of(inode);
		unsigned long index;
		void *folio;

		if (!left)
			continue;
		if (pattern == CHAOS_PREFIX)
			left = 1 + chaos_next(&state) % left;
		for_each_dirty_page(inode, index, folio) {
			loff_t start = (loff_t)index << PAGE_SHIFT;

			if (!left--)
				break;
			if (pattern == CHAOS_PAGES && chaos_next(&state) % 2)
				continue;
			filemap_fdatawrite_range(inode->i_mapping, start, start + PAGE_SIZE - 1);
		}
		filemap_fdatawait_keep_errors(inode->i_mapping);
	}
}

/* Drops the pages that are clean and not mapped, as memory pressure does. */
void chaos_evict(struct super_block *sb)
{
	struct inode *inode;

	for_each_file(inode, sb)
		invalidate_mapping_pages(inode->i_mapping, 0, -1);
}

static void forget_error(errseq_t *error)
{
	errseq_t since = 0;

	errseq_check_and_advance(error, &since);
}

/* Leaves no cached page that differs from the disk, and no error that the next process would be told. */
void chaos_drop_pages(struct super_block *sb)
{
	struct inode *inode;

	for_each_file(inode, sb) {
		filemap_write_and_wait(inode->i_mapping);
		invalidate_mapping_pages(inode->i_mapping, 0, -1);
		forget_error(&inode->i_mapping->wb_err);
	}
	forget_error(&sb->s_wb_err);
}

/* Directory entries. ext4 makes a new file's entry durable with the file's fsync. POSIX does not promise that. */

struct entry {
	/* Inode numbers are reused. */
	u32 generation;
	/* When it was created; 0 if its name counts as durable. */
	u64 created;
	/* When it was last fsynced, if it is a directory. */
	u64 synced;
	/* It was fsynced, or a file below it. */
	bool matters;
	/* It was written with O_DIRECT. */
	bool is_direct;
};

static struct entry *entry_of(struct chaos_disk *disk, struct inode *inode)
{
	struct entry *entry = xa_load(&disk->entries, inode->i_ino);

	if (!entry) {
		entry = kzalloc(sizeof(*entry), GFP_NOFS | __GFP_NOFAIL);
		entry->generation = inode->i_generation;
		kfree(xa_store(&disk->entries, inode->i_ino, entry, GFP_NOFS | __GFP_NOFAIL));
	}
	/* A power cut has brought back an earlier inode. What is known of it is gone, so nothing in it is lost. */
	if (entry->generation != inode->i_generation)
		*entry = (struct entry){ .generation = inode->i_generation, .synced = disk->clock };
	return entry;
}

void chaos_created(struct inode *inode)
{
	struct chaos_disk *disk = chaos_disk_of(inode->i_sb);

	if (disk)
		*entry_of(disk, inode) = (struct entry){ .generation = inode->i_generation,
							 .created = ++disk->clock };
}

/* The file has, or had, a name elsewhere that may be durable. So neither it nor its new path is ever lost. */
void chaos_linked(struct inode *inode, struct dentry *to)
{
	struct chaos_disk *disk = chaos_disk_of(inode->i_sb);

	if (!disk)
		return;
	entry_of(disk, inode)->created = 0;
	for (; !IS_ROOT(to); to = to->d_parent)
		if (d_really_is_positive(to))
			entry_of(disk, d_inode(to))->created = 0;
}

void chaos_renamed(struct dentry *from, struct dentry *to)
{
	struct chaos_disk *disk = chaos_disk_of(from->d_sb);

	if (!disk)
		return;
	if (from->d_parent != to->d_parent) {
		chaos_linked(d_inode(from), to);
	} else if (d_really_is_positive(to)) {
		/* Without the rename the name would have the old file, not none. */
		entry_of(disk, d_inode(from))->created = 0;
		entry_of(disk, d_inode(to))->created = 0;
	}
}

void chaos_syncfs(struct super_block *sb)
{
	struct chaos_disk *disk = chaos_disk_of(sb);

	if (disk && !disk->recovering)
		disk->synced = disk->clock;
}

/* Whether it was fsynced, but its directory was not since it was created. */
bool chaos_is_unsynced(struct chaos_disk *disk, struct dentry *dentry)
{
	struct entry *entry = entry_of(disk, d_inode(dentry));

	return entry->matters && entry->created > disk->synced &&
	       entry->created > entry_of(disk, d_inode(dentry->d_parent))->synced;
}

/* The data that a power cut may lose. Each block of the file system is one page. */

/* The sectors in which a cached page differs from what is durable. */
static u8 unsynced_sectors(struct chaos_disk *disk, struct folio *folio)
{
	struct buffer_head *block = folio_buffers(folio);
	bool is_placed = block && buffer_mapped(block) && !buffer_delay(block) && !buffer_unwritten(block);
	struct page *stored = is_placed ? xa_load(&disk->pages, block->b_blocknr) : NULL;
	u8 sectors = stored ? page_private(stored) : 0;
	int i;

	if (!folio_test_dirty(folio) && !(is_placed && disk->has_stale_pages))
		return sectors;
	for (i = 0; i < PAGE_SECTORS; i++) {
		char *sector = folio_address(folio) + i * SECTOR_SIZE;

		if (stored ? memcmp(sector, page_address(stored) + i * SECTOR_SIZE, SECTOR_SIZE) :
			     !!memchr_inv(sector, 0, SECTOR_SIZE))
			sectors |= BIT(i);
	}
	return sectors;
}

/* Returns how many pages it has added to the list. */
static int list(struct chaos_choice *choice, struct inode *inode, u64 index, u8 sectors)
{
	struct chaos_unsynced page = { inode->i_ino, index, sectors };

	if (!sectors || !choice->room || copy_to_user(choice->pages, &page, sizeof(page)))
		return 0;
	choice->pages++;
	choice->room--;
	return 1;
}

long chaos_list_unsynced(struct chaos_disk *disk, struct super_block *sb, struct chaos_choice *choice)
{
	struct inode *inode;
	long count = 0;

	for_each_file(inode, sb) {
		unsigned long index;
		struct folio *folio;

		/* `bmap` would write dirty pages back. */
		if (!entry_of(disk, inode)->is_direct || dirty_pages_of(inode)) {
			xa_for_each(&inode->i_mapping->i_pages, index, folio)
				if (!xa_is_value(folio))
					count += list(choice, inode, index, unsynced_sectors(disk, folio));
			continue;
		}
		for (index = 0; disk->cached && (loff_t)index << PAGE_SHIFT < i_size_read(inode); index++) {
			sector_t block = index;
			struct page *stored = !bmap(inode, &block) && block ? xa_load(&disk->pages, block) : NULL;

			count += list(choice, inode, index, stored ? page_private(stored) : 0);
		}
	}
	return count;
}

/* fsync, which also follows a write with O_SYNC, msync, and the requests of AIO and io_uring */

/* The file's disk, unless the tester calls. */
static struct chaos_disk *disk_for_node(struct file *file)
{
	if (task_active_pid_ns(current) == &init_pid_ns && !(current->flags & PF_KTHREAD))
		return NULL;
	return chaos_disk_of(file_inode(file)->i_sb);
}

int chaos_before_fsync(struct file *file)
{
	struct chaos_disk *disk = disk_for_node(file);

	if (!disk)
		return 0;
	if (disk->settings.fsync_ns) {
		disk->delayed++;
		if (!chaos_sleep(disk->settings.fsync_ns, TASK_KILLABLE))
			return -EINTR;
	}
	/* A failed write to the journal would leave ext4 read-only until the next mount. */
	if (disk->settings.broken && S_ISDIR(file_inode(file)->i_mode)) {
		disk->failed++;
		chaos_note_error(disk);
		return -EIO;
	}
	return 0;
}

void chaos_after_fsync(struct file *file, int error)
{
	struct chaos_disk *disk = disk_for_node(file);
	struct dentry *dentry = file->f_path.dentry;

	if (!disk || disk->off)
		return;
	/* The write may have failed long before. */
	if (error == -EIO && disk->has_stale_pages)
		chaos_note_error(disk);
	if (error)
		return;
	if (d_is_dir(dentry))
		entry_of(disk, d_inode(dentry))->synced = disk->clock;
	for (; !IS_ROOT(dentry); dentry = dentry->d_parent)
		entry_of(disk, d_inode(dentry))->matters = true;
}

/*
 * Files elsewhere. One holds state if the node writes it while it serves and reads it after a power cut. Logs are
 * not read, and pid files and generated settings are written before the first connection.
 */

struct path_read {
	struct list_head link;
	char name[];
};

static struct chaos_disk *disk_of_current(void)
{
	struct chaos_disk *disk;

	if (current->nsproxy)
		list_for_each_entry(disk, &chaos_disks, link)
			if (disk->net == current->nsproxy->net_ns)
				return disk;
	return NULL;
}

void chaos_accepted(void)
{
	struct chaos_disk *disk = disk_of_current();

	if (disk)
		disk->serving = true;
}

static void note_read(struct chaos_disk *disk, struct file *file)
{
	char *buffer = kmalloc(PATH_MAX, GFP_KERNEL | __GFP_NOFAIL);
	char *name = d_path(file_user_path(file), buffer, PATH_MAX);

	if (!IS_ERR(name)) {
		struct path_read *read = kmalloc(struct_size(read, name, strlen(name) + 1),
						 GFP_KERNEL | __GFP_NOFAIL);

		strcpy(read->name, name);
		list_add_tail(&read->link, &disk->read_back);
	}
	kfree(buffer);
}

enum access { READS, WRITES, MAPS_SHARED };

static void accessed(struct file *file, enum access access)
{
	struct chaos_disk *disk = S_ISREG(file_inode(file)->i_mode) ? disk_of_current() : NULL;
	struct inode *inode;
	unsigned long key;
	void *cuts;

	if (!disk)
		return;
	/* All that a node can write, apart from disks, is in memory: also the upper layer over the host's files. */
	inode = d_real_inode(file->f_path.dentry);
	if (inode->i_sb->s_magic != TMPFS_MAGIC)
		return;
	key = (unsigned long)inode->i_generation << 32 | (u32)inode->i_ino;
	if (!i_size_read(inode))
		xa_erase(&disk->written, key);
	cuts = xa_load(&disk->written, key);
	if (access != WRITES && cuts && xa_to_value(cuts) < disk->cuts) {
		xa_erase(&disk->written, key);
		note_read(disk, file);
	} else if (!cuts && (access == MAPS_SHARED || (access == WRITES && disk->serving))) {
		xa_store(&disk->written, key, xa_mk_value(disk->cuts), GFP_KERNEL);
	}
}

void chaos_accessed(struct file *file, bool writes)
{
	if (writes && (file->f_flags & O_DIRECT) && S_ISREG(file_inode(file)->i_mode)) {
		struct inode *inode = d_real_inode(file->f_path.dentry);
		struct chaos_disk *disk = chaos_disk_of(inode->i_sb);

		if (disk)
			entry_of(disk, inode)->is_direct = true;
	}
	accessed(file, writes ? WRITES : READS);
}

void chaos_mapped(struct file *file, unsigned long prot, unsigned long flags)
{
	if (file)
		accessed(file, (prot & PROT_WRITE) && (flags & MAP_SHARED) ? MAPS_SHARED : READS);
}

/* Copies the path of the next such file to PATH_MAX bytes. Returns its length, or 0 if there is none. */
long chaos_next_outside(struct chaos_disk *disk, char __user *to)
{
	struct path_read *read = list_first_entry_or_null(&disk->read_back, struct path_read, link);
	long result;

	if (!read)
		return 0;
	list_del(&read->link);
	result = strlen(read->name);
	if (copy_to_user(to, read->name, result))
		result = -EFAULT;
	kfree(read);
	return result;
}
