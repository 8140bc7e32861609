// SPDX-License-Identifier: GPL-2.0
/*
 * Exact runs: coverage of unmodified programs, by breakpoints that are hit once in a boot and once in its run.
 *
 * Linux must not notice them. So they are in the page cache, where they need no copy of a page, and host.c answers their
 * traps. They are an invalid opcode, because each int3 belongs to breakpoints.c. All state is private memory of the host,
 * which a fork inherits and which outlives the guest's processes. Nothing here allocates Linux's memory, reads its clock
 * or sleeps. backend/exact/src/coverage.rs is the other side.
 */

#include <linux/magic.h>
#include <linux/pagemap.h>
#include "chaos_machine.h"

#define INVALID 0x06
#define MOST_FILES 4096
/* The agent in Python writes to this descriptor, which no process has. */
#define AGENT 0x7ffffff0
#define NO_UNIT U64_MAX
#define LOG_SIZE SZ_256M

struct spot {
	u64 byte : 8, is_armed : 8, offset : 48;
};

static struct covered {
	dev_t device;
	u64 inode, size, unit, count;
	struct spot *spots;
	struct address_space *mapping;
	struct page **pages;
} files[MOST_FILES];
static int file_count;

/* For a message of the agent, `unit` is NO_UNIT, `place` is its length, and it follows. */
struct record {
	/* From the start of the plan. */
	u64 time;
	u64 unit, place;
	/* Whether the process is from the boot, and the boot is over. */
	u64 is_serving;
};

char *chaos_hits;
unsigned long chaos_hits_size;
int chaos_plan_starts;
static u64 start;

static struct record *append(u64 unit, u64 place, u64 size)
{
	struct record *record;

	if (!chaos_hits)
		chaos_hits = chaos_host_memory(LOG_SIZE);
	if (size > LOG_SIZE || chaos_hits_size + sizeof(*record) + size > LOG_SIZE)
		return NULL;
	record = (void *)(chaos_hits + chaos_hits_size);
	*record = (struct record){ start ? chaos_time() - start : 0, unit, place, start && this_leader()->is_from_boot };
	chaos_hits_size += sizeof(*record) + size;
	return record;
}

/* Gets the breakpoints of a new file by its path, or those of a known one again. */
static void ask(struct covered *file, const char *path, u64 size, bool is_in_image)
{
	u64 question[] = { file->unit, !!start, size, is_in_image, strlen(path) };

	chaos_ask_breakpoints(question, sizeof(question), path);
	chaos_receive(&file->unit, sizeof(file->unit));
	chaos_receive(&file->count, sizeof(file->count));
	if (file->count && !file->spots) {
		file->spots = chaos_host_memory(file->count * sizeof(*file->spots));
		file->pages = chaos_host_memory((size / PAGE_SIZE + 1) * sizeof(*file->pages));
	}
	chaos_receive(file->spots, file->count * sizeof(*file->spots));
}

/* A program that a node has copied has the breakpoints of its original, which is found by its size. */
static struct covered *file_of(struct vm_area_struct *vma, bool is_copy)
{
	struct inode *inode = vma && vma->vm_file ? file_inode(vma->vm_file) : NULL;

	for (int i = 0; inode && i < file_count; i++)
		if (files[i].size == inode->i_size &&
		    (is_copy ? files[i].count : files[i].inode == inode->i_ino && files[i].device == inode->i_sb->s_dev))
			return &files[i];
	return NULL;
}

/* chaos can read the files of the host and of images. Any other may be a mounted file, which keeps its name. */
static struct covered *add_file(struct file *file)
{
	struct inode *inode = file_inode(file);
	bool is_in_image = inode->i_sb->s_magic != HOSTFS_SUPER_MAGIC;
	static char buffer[PATH_MAX];
	char *path;

	/* Clients are in the network of the tester. */
	if (!is_node(current) || current->nsproxy->net_ns == init_pid_ns.child_reaper->nsproxy->net_ns || file_count == MOST_FILES)
		return NULL;
	path = dentry_path_raw(file->f_path.dentry, buffer, sizeof(buffer));
	if (!IS_ERR(path) && is_in_image && inode->i_sb->s_magic != SQUASHFS_MAGIC)
		path = strrchr(path, '/');
	files[file_count] = (struct covered){ inode->i_sb->s_dev, inode->i_ino, inode->i_size, NO_UNIT };
	ask(&files[file_count], IS_ERR(path) ? "" : path, inode->i_size, is_in_image);
	return &files[file_count++];
}

/* The first one at this offset or later. */
static struct spot *spot_from(struct covered *file, u64 offset)
{
	u64 low = 0, high = file->count;

	while (low < high) {
		u64 middle = (low + high) / 2;

		if (file->spots[middle].offset < offset)
			low = middle + 1;
		else
			high = middle;
	}
	return file->spots + low;
}

static u64 offset_of(struct vm_area_struct *vma, unsigned long address)
{
	return address - vma->vm_start + (vma->vm_pgoff << PAGE_SHIFT);
}

static struct spot *spot_at(unsigned long address, bool is_copy, struct covered **file)
{
	struct vm_area_struct *vma = file_count && current->mm ? vma_lookup(current->mm, address) : NULL;
	struct spot *spot;

	if (!(*file = file_of(vma, is_copy)))
		return NULL;
	spot = spot_from(*file, offset_of(vma, address));
	return spot < (*file)->spots + (*file)->count && spot->offset == offset_of(vma, address) ? spot : NULL;
}

static void patch(struct page *page, struct spot *spot)
{
	u8 *byte = page_address(page) + offset_in_page(spot->offset);

	if (*byte == (spot->is_armed ? spot->byte : INVALID))
		*byte = spot->is_armed ? INVALID : spot->byte;
}

/* The page may have left the cache. */
static void patch_cache(struct covered *file, struct spot *spot)
{
	pgoff_t index = spot->offset >> PAGE_SHIFT;
	struct page *page = file->pages[index];

	if (page && page_folio(page)->mapping == file->mapping && page_pgoff(page_folio(page), page) == index)
		patch(page, spot);
}

/* Precedes the mapping of a file's pages into a process. */
void chaos_cover_pages(struct vm_area_struct *vma, struct page *page, unsigned int count, unsigned long address)
{
	u64 offset = offset_of(vma, address & PAGE_MASK);
	struct covered *file;
	struct spot *spot;

	if (!(vma->vm_flags & VM_EXEC) || !vma->vm_file || !chaos_covers())
		return;
	file = file_of(vma, false) ?: add_file(vma->vm_file);
	if (!file)
		return;
	file->mapping = vma->vm_file->f_mapping;
	for (spot = spot_from(file, offset); spot < file->spots + file->count && spot->offset < offset + count * PAGE_SIZE; spot++) {
		struct page *own = page + ((spot->offset - offset) >> PAGE_SHIFT);

		if (page_folio(own)->mapping == file->mapping)
			file->pages[spot->offset >> PAGE_SHIFT] = own;
		patch(own, spot);
	}
}

/* Precedes each time that a program runs. */
void chaos_cover_slice(void)
{
	this_leader()->is_from_boot |= !start;
	if (!chaos_plan_starts || start)
		return;
	start = chaos_time();
	for (struct covered *file = files; file < files + file_count; file++) {
		if (file->count)
			ask(file, "", 0, false);
		for (u64 i = 0; i < file->count; i++)
			patch_cache(file, &file->spots[i]);
	}
}

/* Follows each trap at an instruction. Returns whether it was only ours, so that the thread continues without Linux. */
int chaos_cover_trap(unsigned long address)
{
	struct covered *file;
	struct spot *own = spot_at(address, false, &file), *spot = own ?: spot_at(address, true, &file);
	struct page *page = spot ? page_at(current->mm, address) : NULL;
	bool is_ours = page && *(u8 *)(page_address(page) + offset_in_page(address)) == INVALID;

	if (!page || !(own || is_ours))
		return false;
	if (spot->is_armed)
		append(file->unit, spot - file->spots, 0);
	spot->is_armed = false;
	/* Preemption gives a process its own copy. */
	patch(page, spot);
	patch_cache(file, spot);
	return is_ours;
}

/* The byte that the program has at an address, if the memory has `byte` there. */
u8 chaos_uncovered(unsigned long address, u8 byte)
{
	struct covered *file;
	struct spot *spot = byte == INVALID ? spot_at(address, false, &file) : NULL;

	return spot ? spot->byte : byte;
}

/* What the memory must have at an address, if the program has `byte` there. */
u8 chaos_covered(unsigned long address, u8 byte)
{
	struct covered *file;
	struct spot *spot = spot_at(address, false, &file);

	return spot && spot->is_armed && spot->byte == byte ? INVALID : byte;
}

/* Follows each system call. */
void chaos_cover_call(struct uml_pt_regs *regs)
{
	unsigned long address = UPT_SYSCALL_ARG2(regs), size = UPT_SYSCALL_ARG3(regs), length;
	struct record *record;
	struct page *page;

	if (UPT_SYSCALL_NR(regs) != __NR_write || UPT_SYSCALL_ARG1(regs) != AGENT || !chaos_covers() || !(record = append(NO_UNIT, size, size)))
		return;
	for (unsigned long done = 0; done < size && (page = page_at(current->mm, address + done)); done += length) {
		length = min(size - done, PAGE_SIZE - offset_in_page(address + done));
		memcpy((char *)(record + 1) + done, page_address(page) + offset_in_page(address + done), length);
	}
}
