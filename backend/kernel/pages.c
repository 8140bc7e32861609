// SPDX-License-Identifier: GPL-2.0
/*
 * Exact runs, the kernel's side: gives stubs their pages in batches.
 *
 * A page fault costs a signal and two context switches of the host, several times as much as a page that is never used.
 */

#include <linux/mm.h>
#include <linux/sched.h>
#include <as-layout.h>
#include <chaos.h>
#include <kern_util.h>
#include <mem.h>
#include <os.h>

/* What a stub may do with a page, if Linux believes that it has mapped it there. See update_pte_range(). */
static int granted(pte_t pte)
{
	if (!pte_present(pte) || pte_needsync(pte) || !pte_read(pte))
		return 0;
	return UM_PROT_EXEC | UM_PROT_READ | (pte_write(pte) && pte_dirty(pte) ? UM_PROT_WRITE : 0);
}

static unsigned long place_of(pte_t *pte, unsigned long address)
{
	return chaos_place_of(pte_pfn(*pte), address);
}

/* Whether a page is in one mapping of the host with the page before it. */
static bool continues(pte_t *pte, unsigned long address)
{
	return offset_in_page(pte) && granted(*pte) && granted(*pte) == granted(pte[-1]) &&
	       place_of(pte, address) == place_of(pte - 1, address - PAGE_SIZE) + PAGE_SIZE;
}

/* Queues the run of pages that starts here. Returns their number. */
static int map_run(struct mm_id *mm, pte_t *pte, unsigned long address)
{
	unsigned long long offset;
	int count = 1, fd = phys_mapping(place_of(pte, address), &offset);

	while (continues(pte + count, address + count * PAGE_SIZE))
		count++;
	map(mm, address, count * PAGE_SIZE, granted(*pte), fd, offset);
	return count;
}

/*
 * A stub starts without pages and may drop them, and Linux defers large batches, such as those of fork(). If that is the
 * reason for a fault, this queues the page and its neighbours, and Linux never hears of it. Otherwise it returns false.
 */
int chaos_refill(struct mm_id *mm, unsigned long address, int writes)
{
	pte_t *pte = address < TASK_SIZE ? virt_to_pte(current->mm, address) : NULL;

	if (!pte || !(granted(*pte) & (writes ? UM_PROT_WRITE : UM_PROT_EXEC)))
		return false;
	for (address &= PAGE_MASK; continues(pte, address); address -= PAGE_SIZE)
		pte--;
	mm->syscall_data_len = 0;
	map_run(mm, pte, address);
	return true;
}

/* Linux's table of all pages is half of what a small machine uses, and a run changes little of it. */
void chaos_place_memmap(void *start, unsigned long size)
{
	void *first = PTR_ALIGN(start, PAGE_SIZE);

	chaos_make_private(first, PAGE_ALIGN_DOWN(start + size - first));
}
