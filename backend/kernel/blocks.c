// SPDX-License-Identifier: GPL-2.0
/*
 * Exact runs, the kernel's side: neighbouring pages of a program are neighbours in the physical memory.
 *
 * Each run of such pages is one mapping of the host. A stub may have 65,530 by default, and drops them all when it needs
 * more. So pages are allocated in ascending order, and a page fault fills a whole aligned block, as with transparent huge
 * pages. What a program has left empty is taken back before the memory runs out, and before it is measured.
 */

#include <linux/magic.h>
#include <linux/oom.h>
#include <linux/pagemap.h>
#include <linux/rmap.h>
#include <linux/sched/mm.h>
#include <linux/swap.h>
#include <asm/tlbflush.h>
#include "chaos_machine.h"

#define ORDER 4
/* Blocks grow with a process, so that it has about this many. */
#define BLOCKS 8192

/* mm/internal.h */
void force_page_cache_ra(struct readahead_control *block, unsigned long pages);
void zone_pcp_disable(struct zone *zone);

/* The memory has run out once. */
static bool is_scarce;

/* The pages that were allocated for the fault of a neighbour. */
#define MOST_PAGES SZ_64M
static DECLARE_BITMAP(unasked, MOST_PAGES);

/* The pages of fallocate() in a tmpfs are mostly never touched, and stay holes on the host. */
static bool only_reserves(void)
{
	return UPT_SYSCALL_NR(&current->thread.regs.regs) == __NR_fallocate;
}

/* Precedes each use of pages. */
void chaos_allocated(struct page *page, int order)
{
	bitmap_clear(unasked, page_to_pfn(page) % MOST_PAGES, 1 << order);
	if (!only_reserves())
		chaos_make_huge(page_address(page), PAGE_SIZE << order);
}

/* Returns the pages of programs and files in ascending order, or NULL. */
struct page *chaos_next_page(unsigned int flags)
{
	static struct page *next, *end;

	if (!(flags & __GFP_MOVABLE) || only_reserves())
		return NULL;
	guard(irqsave)();
	if (next == end) {
		next = end = alloc_pages(__GFP_MOVABLE | __GFP_NOWARN | __GFP_NOMEMALLOC, ORDER);
		if (!next)
			return NULL;
		split_page(next, ORDER);
		end += 1 << ORDER;
	}
	if (flags & __GFP_ZERO)
		clear_page(page_address(next));
	return next++;
}

/* Where the host finds a page. The zero page has many copies in a row, because Go reads much that it never writes. */
unsigned long chaos_place_of(unsigned long pfn, unsigned long address)
{
	static char zeros[SZ_256K] __aligned(PAGE_SIZE);

	return is_zero_pfn(pfn) ? __pa(zeros) + address % sizeof(zeros) : PFN_PHYS(pfn);
}

/* How many cached pages of a file a fault maps. For preemption, the pages that a program has say which code it uses. */
unsigned long chaos_pages_around(void)
{
	return chaos_settings.preempts || chaos_settings.pauses_are_events ? 16 : 256;
}

static bool is_on_host(struct inode *inode)
{
	return inode->i_sb->s_magic == HOSTFS_SUPER_MAGIC;
}

/* Linux would map only one page of what it reads ahead. */
static void read_block(struct vm_area_struct *vma, unsigned long address)
{
	struct file *file = vma->vm_file;
	pgoff_t index = linear_page_index(vma, address);
	DEFINE_READAHEAD(block, file, &file->f_ra, file->f_mapping, round_down(index, 32));

	if (is_on_host(file->f_mapping->host) && !xa_load(&file->f_mapping->i_pages, index))
		force_page_cache_ra(&block, 32);
}

/* Whether the pages of a mapping that is not private and anonymous may be written ahead. */
static bool may_write_ahead(struct vm_area_struct *vma, bool writes)
{
	struct file *program = rcu_dereference_raw(vma->vm_mm->exe_file);

	if (!vma->vm_file || !(vma->vm_flags & VM_WRITE))
		return false;
	/* They cannot be taken back. A program that is not the host's is in a container, and may have a memory limit. */
	if (!program || !is_on_host(d_real_inode(program->f_path.dentry)) || nr_free_pages() < totalram_pages() / 4 * 3)
		return false;
	/* A shared file must not become dirty, and a private copy would hide later changes of its file. */
	return vma->vm_flags & VM_SHARED ? vma_is_anon_shmem(vma) : writes && IS_RDONLY(vma->vm_file->f_mapping->host);
}

/* Whether a fault of a neighbour handles this page too. */
static bool is_wanted(struct vm_area_struct *vma, unsigned long address, bool writes)
{
	pte_t *pte = virt_to_pte(vma->vm_mm, address);
	struct process *process;

	if (!pte || !pte_present(*pte))
		return true;
	if (!writes || (pte_write(*pte) && pte_dirty(*pte)))
		return false;
	if (is_zero_pfn(pte_pfn(*pte)))
		return true;
	/* stores.c needs its protected pages, and a copy after a fork could not be taken back. */
	process = chaos_process(false);
	return !(process && process->runtime == JIT) && folio_mapcount(page_folio(pte_page(*pte))) == 1;
}

/* Precedes a page fault, and handles its whole block. */
void chaos_fault_block(struct vm_area_struct *vma, unsigned long address, int writes)
{
	unsigned long pages = get_mm_counter(vma->vm_mm, MM_ANONPAGES);
	unsigned long size = PAGE_SIZE << clamp(fls_long(pages / BLOCKS), ORDER, PMD_SHIFT - PAGE_SHIFT);
	unsigned long from = max(round_down(address, size), vma->vm_start), to = min(round_up(address + 1, size), vma->vm_end);

	if (vma->vm_file)
		read_block(vma, address);
	if (!vma_is_anonymous(vma)) {
		if (!may_write_ahead(vma, writes))
			return;
		writes = true;
	}
	for (; from < to && !is_scarce; from += PAGE_SIZE) {
		struct page *before = page_at(vma->vm_mm, from), *page;

		if (!is_wanted(vma, from, writes))
			continue;
		/* Without FAULT_FLAG_ALLOW_RETRY it keeps the lock. */
		if (handle_mm_fault(vma, from, writes ? FAULT_FLAG_WRITE : 0, NULL) & VM_FAULT_ERROR)
			return;
		page = page_at(vma->vm_mm, from);
		if (page && page != before && from != (address & PAGE_MASK))
			__set_bit(page_to_pfn(page) % MOST_PAGES, unasked);
	}
}

/* Unmaps an anonymous page that was allocated ahead and holds only zeros, unless the kernel is using it. */
static bool drop_if_empty(struct vm_area_struct *vma, unsigned long address)
{
	struct page *page = page_at(vma->vm_mm, address);
	struct folio *folio = page ? page_folio(page) : NULL;

	if (!page || !PageAnon(page) || !test_bit(page_to_pfn(page) % MOST_PAGES, unasked) ||
	    folio_ref_count(folio) != folio_mapcount(folio) || memchr_inv(page_address(page), 0, PAGE_SIZE))
		return false;
	ptep_clear_flush(vma, address, virt_to_pte(vma->vm_mm, address));
	folio_remove_rmap_pte(folio, page, vma);
	dec_mm_counter(vma->vm_mm, MM_ANONPAGES);
	folio_put(folio);
	return true;
}

static unsigned long drop_empty_pages(struct mm_struct *mm)
{
	unsigned long address, count = 0;
	struct vm_area_struct *vma;
	VMA_ITERATOR(all, mm, 0);

	for_each_vma(all, vma) {
		if (!vma_is_anonymous(vma) || !vma->anon_vma || vma->vm_flags & VM_LOCKED)
			continue;
		for (address = vma->vm_start; address < vma->vm_end; address += PAGE_SIZE)
			if (virt_to_pte(mm, address))
				count += drop_if_empty(vma, address);
			else
				address |= PMD_SIZE - PAGE_SIZE;
	}
	return count;
}

/* Precedes a reading of smaps_rollup, by which chaos enforces the memory limit of a container. */
void chaos_measures(struct mm_struct *mm)
{
	if (!mm || !mmget_not_zero(mm))
		return;
	scoped_guard(mmap_read_lock, mm)
		drop_empty_pages(mm);
	mmput(mm);
}

static int before_oom(struct notifier_block *block, unsigned long unused, void *freed)
{
	struct task_struct *task;

	if (is_scarce)
		return NOTIFY_DONE;
	is_scarce = true;
	guard(rcu)();
	for_each_process(task) {
		if (!task->mm || !mmap_read_trylock(task->mm))
			continue;
		*(unsigned long *)freed += drop_empty_pages(task->mm);
		mmap_read_unlock(task->mm);
	}
	return NOTIFY_OK;
}

static int __init prepare_blocks(void)
{
	static struct notifier_block notifier = { .notifier_call = before_oom };

	/* Free pages must merge at once. */
	zone_pcp_disable(&NODE_DATA(0)->node_zones[ZONE_NORMAL]);
	return register_oom_notifier(&notifier);
}
late_initcall_sync(prepare_blocks);
