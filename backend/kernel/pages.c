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

/* How many pages a stub gets at a time, at most. */
#define AROUND 32

static bool is_writable(struct vm_area_struct *vma, unsigned long address)
{
	pte_t *pte = virt_to_pte(vma->vm_mm, address);

	return pte && pte_present(*pte) && pte_write(*pte);
}

static bool contains(struct vm_area_struct *vma, unsigned long address)
{
	return address >= vma->vm_start && address < vma->vm_end;
}

/*
 * Follows a program's write to a page that it did not have. Heaps fill from left to right, so if the program has written
 * the N pages before, it gets the N pages after. That at most doubles its memory.
 */
void chaos_fault_ahead(struct vm_area_struct *vma, unsigned long address)
{
	unsigned long distance;

	if (!vma_is_anonymous(vma))
		return;
	for (distance = PAGE_SIZE; distance < AROUND * PAGE_SIZE; distance += PAGE_SIZE) {
		unsigned long behind = address - distance, ahead = address + distance;

		if (!contains(vma, behind) || !contains(vma, ahead) || !is_writable(vma, behind) ||
		    is_writable(vma, ahead))
			return;
		/* Without FAULT_FLAG_ALLOW_RETRY it keeps the lock. */
		if (handle_mm_fault(vma, ahead, FAULT_FLAG_WRITE, NULL) & VM_FAULT_ERROR)
			return;
	}
}

/* What a stub may do with a page, if Linux believes that it has mapped it there. See update_pte_range(). */
static int granted(pte_t pte)
{
	if (!pte_present(pte) || pte_needsync(pte) || !pte_read(pte))
		return 0;
	return UM_PROT_EXEC | UM_PROT_READ | (pte_write(pte) && pte_dirty(pte) ? UM_PROT_WRITE : 0);
}

/*
 * The stubs of a fork start without pages, and Linux defers large batches, such as those of fork(). If that is the
 * reason for a fault, this queues the page and its neighbours, and Linux never hears of it. Otherwise it returns false.
 */
int chaos_refill(struct mm_id *mm, unsigned long address, int writes)
{
	pte_t *pte = address < TASK_SIZE ? virt_to_pte(current->mm, address) : NULL;
	unsigned long long offset;
	int i, fd;

	if (!pte || !(granted(*pte) & (writes ? UM_PROT_WRITE : UM_PROT_EXEC)))
		return false;
	pte -= (address >> PAGE_SHIFT) % AROUND;
	address = round_down(address, AROUND * PAGE_SIZE);
	mm->syscall_data_len = 0;
	for (i = 0; i < AROUND; i++) {
		if (!granted(pte[i]))
			continue;
		fd = phys_mapping(pte_val(pte[i]) & PAGE_MASK, &offset);
		map(mm, address + i * PAGE_SIZE, PAGE_SIZE, granted(pte[i]), fd, offset);
	}
	return true;
}

/* Linux's table of all pages is half of what a small machine uses, and a run changes little of it. */
void chaos_place_memmap(void *start, unsigned long size)
{
	void *first = PTR_ALIGN(start, PAGE_SIZE);

	chaos_make_private(first, PAGE_ALIGN_DOWN(start + size - first));
}
