// SPDX-License-Identifier: GPL-2.0
/*
 * Exact runs: a block device in memory with a volatile write cache. backend/process/src/volumes.rs has the fault model
 * and decides what each fault does.
 *
 * A write changes the disk's pages at once, and leaves the old content in an undo log. A flush empties the log.
 * A power cut undoes a part of it, so each sector ends up with one of the values it had since the last flush.
 */

#include <linux/blkdev.h>
#include <linux/file.h>
#include <linux/highmem.h>
#include <linux/hrtimer.h>
#include <linux/miscdevice.h>
#include <linux/nsproxy.h>
#include <linux/sched/signal.h>
#include <linux/slab.h>
#include <linux/uaccess.h>
#include <net/net_namespace.h>
#include <chaos_disk.h>

/* The size of the write cache in pages: 32 MiB. When it is full, the oldest write becomes durable. */
#define CACHE_PAGES 8192

/* An unflushed write to one page of the disk. */
struct write {
	struct list_head link;
	struct page *page;
	/* Its content before. */
	void *old;
	/* One bit for each sector that it changed. */
	u8 sectors;
	bool is_data;
};

LIST_HEAD(chaos_disks);

/* splitmix64 */
u64 chaos_next(u64 *state)
{
	u64 number = *state += 0x9e3779b97f4a7c15ULL;

	number = (number ^ (number >> 30)) * 0xbf58476d1ce4e5b9ULL;
	number = (number ^ (number >> 27)) * 0x94d049bb133111ebULL;
	return number ^ (number >> 31);
}

/* Returns false if a signal ended the sleep. */
bool chaos_sleep(u64 ns, int state)
{
	ktime_t end = ktime_add_ns(ktime_get(), ns);

	do {
		if (signal_pending_state(state, current))
			return false;
		set_current_state(state);
	} while (schedule_hrtimeout(&end, HRTIMER_MODE_ABS));
	return true;
}

void chaos_note_error(struct chaos_disk *disk)
{
	disk->error_at = ktime_get_mono_fast_ns();
}

static void make_durable(struct chaos_disk *disk, struct write *write)
{
	list_del(&write->link);
	disk->cached--;
	set_page_private(write->page, 0);
	free_page((unsigned long)write->old);
	kfree(write);
}

static void flush(struct chaos_disk *disk)
{
	struct write *write, *next;

	list_for_each_entry_safe(write, next, &disk->cache, link)
		make_durable(disk, write);
}

static struct page *page_to_write(struct chaos_disk *disk, pgoff_t index)
{
	struct page *page = xa_load(&disk->pages, index);

	if (!page) {
		page = alloc_page(GFP_NOIO | __GFP_ZERO | __GFP_NOFAIL);
		xa_store(&disk->pages, index, page, GFP_NOIO | __GFP_NOFAIL);
	}
	return page;
}

static void remember(struct chaos_disk *disk, struct page *page, u8 sectors, bool is_data)
{
	struct write *write = kmalloc(sizeof(*write), GFP_NOIO | __GFP_NOFAIL);

	write->page = page;
	write->old = (void *)__get_free_page(GFP_NOIO | __GFP_NOFAIL);
	write->sectors = sectors;
	write->is_data = is_data;
	if (is_data)
		set_page_private(page, page_private(page) | sectors);
	memcpy(write->old, page_address(page), PAGE_SIZE);
	list_add_tail(&write->link, &disk->cache);
	if (++disk->cached > CACHE_PAGES)
		make_durable(disk, list_first_entry(&disk->cache, struct write, link));
}

/* Writes whole sectors within one page of the disk. */
static void write_page(struct chaos_disk *disk, struct bio *bio, bool is_data, const char *from, u32 len)
{
	struct page *page = page_to_write(disk, bio->bi_iter.bi_sector >> PAGE_SECTORS_SHIFT);
	u32 first = bio->bi_iter.bi_sector % PAGE_SECTORS, i;
	char *to = page_address(page) + first * SECTOR_SIZE;
	u8 all = 0, changed = 0;
	struct write *write;

	for (i = 0; i < len / SECTOR_SIZE; i++) {
		all |= BIT(first + i);
		if (!is_data || memcmp(to + i * SECTOR_SIZE, from + i * SECTOR_SIZE, SECTOR_SIZE))
			changed |= BIT(first + i);
	}
	if (bio->bi_opf & REQ_FUA) {
		list_for_each_entry(write, &disk->cache, link)
			if (write->page == page)
				write->sectors &= ~all;
	} else if (changed) {
		remember(disk, page, changed, is_data);
	}
	memcpy(to, from, len);
}

static void transfer(struct chaos_disk *disk, struct bio *bio, bool is_data)
{
	while (bio->bi_iter.bi_size) {
		struct bio_vec part = bio_iter_iovec(bio, bio->bi_iter);
		u32 offset = bio->bi_iter.bi_sector % PAGE_SECTORS * SECTOR_SIZE;
		u32 len = min_t(u32, part.bv_len, PAGE_SIZE - offset);
		char *memory = page_address(part.bv_page) + part.bv_offset;

		if (op_is_write(bio_op(bio))) {
			write_page(disk, bio, is_data, memory, len);
		} else {
			struct page *page = xa_load(&disk->pages, bio->bi_iter.bi_sector >> PAGE_SECTORS_SHIFT);

			if (page)
				memcpy(memory, page_address(page) + offset, len);
			else
				memset(memory, 0, len);
		}
		bio_advance_iter_single(bio, &bio->bi_iter, len);
	}
}

/* Whether it carries the content of a file. The journal is marked, and other metadata is in the device's cache. */
static bool carries_data(struct bio *bio)
{
	return bio->bi_iter.bi_size && !(bio->bi_opf & REQ_META) &&
	       page_folio(bio_page(bio))->mapping != bio->bi_bdev->bd_mapping;
}

static void submit(struct bio *bio)
{
	struct chaos_disk *disk = bio->bi_bdev->bd_disk->private_data;
	bool is_data = carries_data(bio);

	if ((bio->bi_opf & REQ_PREFLUSH) && disk->settings.flush_ns)
		chaos_sleep(disk->settings.flush_ns, TASK_UNINTERRUPTIBLE);

	mutex_lock(&disk->lock);
	if (disk->off) {
		bio->bi_status = BLK_STS_IOERR;
	} else if (disk->settings.broken && is_data && bio_op(bio) == REQ_OP_WRITE) {
		bio->bi_status = BLK_STS_IOERR;
		disk->failed++;
		disk->has_stale_pages = true;
		chaos_note_error(disk);
	} else if (disk->settings.unreadable && is_data && bio_op(bio) == REQ_OP_READ) {
		bio->bi_status = BLK_STS_IOERR;
		disk->failed_reads++;
		chaos_note_error(disk);
	} else {
		if (bio->bi_opf & REQ_PREFLUSH)
			flush(disk);
		transfer(disk, bio, is_data);
	}
	mutex_unlock(&disk->lock);
	bio_endio(bio);
}

static const struct block_device_operations operations = { .submit_bio = submit };

struct chaos_disk *chaos_disk_of(struct super_block *sb)
{
	struct gendisk *gendisk = sb->s_bdev ? sb->s_bdev->bd_disk : NULL;

	return gendisk && gendisk->fops == &operations ? gendisk->private_data : NULL;
}

/* Which sectors of the write at this place in the cache survive. Metadata does not tear. */
static u8 survivors(struct chaos_choice *choice, struct write *write, unsigned long place, unsigned long end)
{
	u64 number = chaos_next(&choice->seed);
	u8 whole = number & 0x100 ? 0xff : 0;

	switch (choice->pattern) {
	case CHAOS_PREFIX:
		if (place != end)
			return place < end ? 0xff : 0;
		return write->is_data ? BIT(number % PAGE_SECTORS) - 1 : whole;
	case CHAOS_PAGES:
		return whole;
	case CHAOS_SECTORS:
		return write->is_data ? number : whole;
	default:
		return 0;
	}
}

/* Undoes writes, newest first. Meanwhile a page's `private` has the sectors of which a newer write has survived. */
static void cut_power(struct chaos_disk *disk, struct chaos_choice *choice)
{
	unsigned long place, end;
	struct write *write;
	int i;

	mutex_lock(&disk->lock);
	disk->off = true;
	disk->recovering = true;
	disk->cuts++;
	place = disk->cached;
	end = chaos_next(&choice->seed) % (place ?: 1);
	list_for_each_entry(write, &disk->cache, link)
		set_page_private(write->page, 0);
	list_for_each_entry_reverse(write, &disk->cache, link) {
		u8 open = write->sectors & ~page_private(write->page);
		u8 kept = open & survivors(choice, write, --place, end);
		u8 lost = open & ~kept;

		set_page_private(write->page, page_private(write->page) | kept);
		for (i = 0; i < PAGE_SECTORS; i++)
			if (lost & BIT(i))
				memcpy(page_address(write->page) + i * SECTOR_SIZE,
				       write->old + i * SECTOR_SIZE, SECTOR_SIZE);
	}
	flush(disk);
	mutex_unlock(&disk->lock);
}

/* Makes /dev/chaosN, and returns N. A disk lasts as long as the machine. */
static long create(struct file *control, unsigned long size)
{
	static int count;
	/* Without BLK_FEAT_FUA, direct writes with O_DSYNC go through fsync, where they can be delayed. */
	struct queue_limits limits = { .features = BLK_FEAT_WRITE_CACHE };
	struct chaos_disk *disk = kzalloc(sizeof(*disk), GFP_KERNEL | __GFP_NOFAIL);
	int number = count++, error;

	mutex_init(&disk->lock);
	xa_init(&disk->pages);
	xa_init(&disk->entries);
	xa_init(&disk->written);
	INIT_LIST_HEAD(&disk->cache);
	INIT_LIST_HEAD(&disk->read_back);
	disk->gendisk = blk_alloc_disk(&limits, NUMA_NO_NODE);
	if (IS_ERR(disk->gendisk)) {
		error = PTR_ERR(disk->gendisk);
		goto free;
	}
	disk->gendisk->fops = &operations;
	disk->gendisk->private_data = disk;
	disk->gendisk->flags |= GENHD_FL_NO_PART;
	snprintf(disk->gendisk->disk_name, DISK_NAME_LEN, "chaos%d", number);
	set_capacity(disk->gendisk, size >> SECTOR_SHIFT);
	error = add_disk(disk->gendisk);
	if (error) {
		put_disk(disk->gendisk);
		goto free;
	}
	list_add_tail(&disk->link, &chaos_disks);
	control->private_data = disk;
	return number;
free:
	kfree(disk);
	return error;
}

static long watch(struct chaos_disk *disk, pid_t pid)
{
	struct net *net = get_net_ns_by_pid(pid);

	if (IS_ERR(net))
		return PTR_ERR(net);
	disk->net = net;
	disk->serving = true;
	return 0;
}

static long status(struct chaos_disk *disk, void __user *to)
{
	struct chaos_status status = {
		.delayed = disk->delayed,
		.failed = disk->failed,
		.failed_reads = disk->failed_reads,
		.error_age_ns = disk->error_at ? ktime_get_mono_fast_ns() - disk->error_at : U64_MAX,
	};

	return copy_to_user(to, &status, sizeof(status)) ? -EFAULT : 0;
}

static void start(struct chaos_disk *disk, struct super_block *sb)
{
	u64 broken = disk->settings.broken;

	if (disk->has_stale_pages) {
		disk->settings.broken = false;
		chaos_drop_pages(sb);
		disk->settings.broken = broken;
	}
	if (disk->recovering)
		disk->synced = disk->clock;
	disk->has_stale_pages = disk->recovering = disk->serving = false;
	disk->error_at = 0;
}

/* The calls that name a file on the disk. */
static long on_file(struct chaos_disk *disk, unsigned int command, struct chaos_choice *choice)
{
	struct file *file = fget_raw(choice->fd);
	struct super_block *sb;
	long result = 0;

	if (!file)
		return -EBADF;
	sb = file_inode(file)->i_sb;
	if (chaos_disk_of(sb) != disk) {
		result = -EXDEV;
	} else if (command == CHAOS_WRITE_BACK) {
		chaos_write_back(sb, choice->pattern, choice->seed);
	} else if (command == CHAOS_CUT_POWER) {
		cut_power(disk, choice);
	} else if (command == CHAOS_LIST_UNSYNCED) {
		result = chaos_list_unsynced(disk, sb, choice);
	} else if (command == CHAOS_EVICT) {
		chaos_evict(sb);
	} else if (command == CHAOS_IS_UNSYNCED) {
		result = chaos_is_unsynced(disk, file->f_path.dentry);
	} else {
		start(disk, sb);
	}
	fput(file);
	return result;
}

static long control(struct file *file, unsigned int command, unsigned long argument)
{
	struct chaos_disk *disk = file->private_data;
	void __user *data = (void __user *)argument;
	struct chaos_choice choice = { .fd = argument };

	if (!disk)
		return command == CHAOS_CREATE ? create(file, argument) : -ENXIO;
	switch (command) {
	case CHAOS_WATCH:
		return watch(disk, argument);
	case CHAOS_CONFIGURE:
		return copy_from_user(&disk->settings, data, sizeof(disk->settings)) ? -EFAULT : 0;
	case CHAOS_STATUS:
		return status(disk, data);
	case CHAOS_WRITE_BACK:
	case CHAOS_CUT_POWER:
	case CHAOS_LIST_UNSYNCED:
		return copy_from_user(&choice, data, sizeof(choice)) ? -EFAULT : on_file(disk, command, &choice);
	case CHAOS_POWER_ON:
		/* The file system that lost its power could still write. */
		if (disk_openers(disk->gendisk))
			return -EBUSY;
		disk->off = false;
		return 0;
	case CHAOS_IS_UNSYNCED:
	case CHAOS_EVICT:
	case CHAOS_START:
		return on_file(disk, command, &choice);
	case CHAOS_NEXT_OUTSIDE:
		return chaos_next_outside(disk, data);
	default:
		return -ENOTTY;
	}
}

static int open_control(struct inode *inode, struct file *file)
{
	file->private_data = NULL;
	return 0;
}

static const struct file_operations control_operations = { .open = open_control, .unlocked_ioctl = control };

static struct miscdevice control_device = {
	.minor = MISC_DYNAMIC_MINOR,
	.name = "chaos-disk",
	.fops = &control_operations,
};
builtin_misc_device(control_device);
