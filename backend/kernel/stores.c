// SPDX-License-Identifier: GPL-2.0
/*
 * Exact runs: points in code that a JIT compiler has generated.
 *
 * Such code has no table of functions and changes, so it gets no breakpoints. Instead the process's memory is
 * write-protected, as after a fork. A store then faults after the load or the check that led to it, which is where
 * an update is lost. The thread executes it in a single step, and the page is protected again.
 */

#include <asm/tlbflush.h>
#include "chaos_machine.h"

/* The stores that are trapped on a page until the next thread starts. */
#define OF_PAGE 24
/* Those of a thread. It earns one more for each system call. */
#define OF_THREAD 400

/* The caller holds the lock of the mappings. */
static void protect(unsigned long page)
{
	pte_t *pte = virt_to_pte(current->mm, page);

	if (pte && pte_present(*pte) && pte_write(*pte) && PageAnon(pte_page(*pte)))
		set_pte_at(current->mm, page, pte, pte_wrprotect(*pte));
}

void chaos_protect(unsigned long page)
{
	guard(mmap_read_lock)(current->mm);
	protect(page);
}

static bool is_generated(unsigned long ip)
{
	struct vm_area_struct *vma = vma_lookup(current->mm, ip);

	return vma && vma_is_anonymous(vma);
}

static bool is_heap(struct process *process, struct vm_area_struct *vma)
{
	int i;

	for (i = 0; i < ARRAY_SIZE(process->heaps); i++)
		if (in_range(process->heaps[i], vma->vm_start, vma->vm_end - vma->vm_start))
			return true;
	return false;
}

/*
 * Protects the mappings to which generated code has written, because the runtime's own data is mostly in others. Ever
 * more rarely it protects all, to find those.
 */
void chaos_protect_all(struct process *process)
{
	bool explores = is_power_of_2(++process->protections) && process->protections >= 8;
	VMA_ITERATOR(all, current->mm, 0);
	struct vm_area_struct *vma;
	unsigned long page;

	guard(mmap_read_lock)(current->mm);
	memset(process->stores, 0, sizeof(process->stores));
	for_each_vma(all, vma) {
		if (!vma->anon_vma || !(explores || is_heap(process, vma)))
			continue;
		for (page = vma->vm_start; page < vma->vm_end; page += PAGE_SIZE)
			if (virt_to_pte(current->mm, page))
				protect(page);
			else
				page |= PMD_SIZE - PAGE_SIZE;
	}
}

/* Whether generated code writes to memory that other threads may use. */
static bool is_shared_store(struct process *process, struct uml_pt_regs *regs, unsigned long address)
{
	struct vm_area_struct *vma;

	guard(mmap_read_lock)(current->mm);
	vma = vma_lookup(current->mm, address);
	if (!vma || !(vma->vm_flags & VM_WRITE) || vma == vma_lookup(current->mm, UPT_SP(regs)) || !is_generated(UPT_IP(regs)))
		return false;
	if (!is_heap(process, vma))
		process->heaps[process->heap_count++ % ARRAY_SIZE(process->heaps)] = address;
	return true;
}

/* Precedes each page fault of a program that writes. */
void chaos_before_store(struct uml_pt_regs *regs, unsigned long address)
{
	struct process *process = chaos_process(false);
	struct thread *thread = this_thread();
	u8 *count;

	if (!process || process->runtime != JIT || thread->step == UPT_IP(regs) || !is_shared_store(process, regs, address))
		return;
	count = &process->stores[hash_long(address >> PAGE_SHIFT, ilog2(sizeof(process->stores)))];
	if (!page_at(current->mm, address) || thread->stores >= OF_THREAD || *count >= OF_PAGE)
		return;
	++*count;
	thread->stores++;
	chaos_point((struct point){ .number = next_random(points), .place = mix(chaos_seed(), UPT_IP(regs)), .operand = address });
	thread->step = UPT_IP(regs);
	thread->page = address & PAGE_MASK;
}
