// SPDX-License-Identifier: GPL-2.0
/*
 * Exact runs: breakpoints in a process's own copy of its code, at the sites that sites.c finds.
 *
 * A hit costs as much as two system calls. So a site retires after a few, hot loops run at full speed, and a process has
 * a budget. System calls and new threads refill it, and arm retired sites again.
 */

#include <linux/file.h>
#include <linux/mman.h>
#include "chaos_machine.h"

#define INT3 0xcc
#define DIRECT_CALL 0xe8
/* So many in a row outlast any preemption, and are a delay loop. */
#define MOST_PAUSES 300

/*
 * Where an int3 without a site may be ours, by the low bits of its address: at main.main, in a loop that a child has
 * inherited, or in code that a mocking library has saved and restores. All others are the program's own.
 */
#define STRAYS SZ_64M
static DECLARE_BITMAP(strays, STRAYS);

void chaos_may_stray(unsigned long address)
{
	__set_bit(address % STRAYS, strays);
}

/* Null unless the process has its own copy of the page. */
static u8 *own_byte(unsigned long address)
{
	struct page *page = page_at(current->mm, address);

	return page && PageAnon(page) ? page_address(page) + offset_in_page(address) : NULL;
}

/* Never sleeps. */
static void replace(unsigned long address, u8 old, u8 new)
{
	u8 *byte = own_byte(address);

	if (byte && chaos_uncovered(address, *byte) == old)
		*byte = chaos_covered(address, new);
}

static bool force_byte(unsigned long address, u8 byte)
{
	return access_process_vm(current, address, &byte, 1, FOLL_FORCE | FOLL_WRITE) == 1;
}

static struct site *site_at(struct process *process, unsigned long address)
{
	struct site *site;

	if (process)
		hash_for_each_possible(process->sites, site, link, address)
			if (site->address == address)
				return site;
	return NULL;
}

/* What the memory would have at an address without our int3, if it has `byte` there. */
u8 chaos_original(unsigned long address, u8 byte)
{
	struct site *site = byte == INT3 ? site_at(chaos_process(false), address) : NULL;

	return site ? chaos_covered(address, site->byte) : byte;
}

/* The child of a fork gets its own copies of the code, without breakpoints. So the parent's stay its own, too. */
void chaos_clean_child(struct task_struct *child)
{
	struct process *process = chaos_process(false);
	unsigned long address;
	struct text *text;
	struct page *page;
	u8 first, *code;
	int i;

	if (!process)
		return;
	list_for_each_entry(text, &process->texts, link) {
		for (address = text->start; address < text->end; address += PAGE_SIZE) {
			page = page_at(child->mm, address);
			if (!page || !PageAnon(page))
				continue;
			first = chaos_original(address, *(u8 *)page_address(page));
			if (access_process_vm(child, address, &first, 1, FOLL_FORCE | FOLL_WRITE) != 1 ||
			    !(page = page_at(child->mm, address)))
				continue;
			for (i = 0, code = page_address(page); i < PAGE_SIZE; i++)
				code[i] = chaos_original(address + i, code[i]);
		}
	}
}

/* It depends neither on the address space's layout nor on other sites, so an event keeps its id when others go. */
static u64 place_of(struct text *text, unsigned long address)
{
	return mix(chaos_seed(), address - text->bias);
}

static void arm(struct site *site)
{
	list_del_init(&site->retired);
	site->is_armed = true;
	site->recent = 0;
	replace(site->address, site->byte, INT3);
}

void chaos_disarm(struct site *site)
{
	site->is_armed = false;
	replace(site->address, INT3, site->byte);
}

/* Arms the site of an instruction that starts with this byte. A new one has no kind yet. */
struct site *chaos_plant(unsigned long address, u8 byte)
{
	struct process *process = chaos_process(true);
	struct site *site;

	if (!process || (!own_byte(address) && !force_byte(address, byte)))
		return NULL;
	site = site_at(process, address);
	if (!site) {
		site = kmalloc(sizeof(*site), GFP_NOWAIT);
		if (!site)
			return NULL;
		*site = (struct site){ .retired = LIST_HEAD_INIT(site->retired), .address = address, .byte = byte };
		hash_add(process->sites, &site->link, address);
	}
	arm(site);
	return site;
}

static void found(struct text *text, unsigned long address, u8 byte, enum site_kind kind)
{
	struct site *site;

	if (text->is_released || !chaos_wants_site(text, kind, mix(place_of(text, address), 1)))
		return;
	site = chaos_plant(address, byte);
	if (site && !site->kind) {
		site->text = text;
		site->kind = kind;
	}
}

/* A mapping of code from a file. */
struct code {
	struct file *file;
	unsigned long start, end, offset;
	bool is_writable;
};

/* The first one that overlaps the range. The caller releases its file. */
static bool find_code(unsigned long from, unsigned long to, struct code *code)
{
	VMA_ITERATOR(all, current->mm, from);
	struct vm_area_struct *vma;

	guard(mmap_read_lock)(current->mm);
	for_each_vma_range(all, vma, to) {
		if (!vma->vm_file || (vma->vm_flags & (VM_EXEC | VM_MAYSHARE)) != VM_EXEC)
			continue;
		*code = (struct code){ get_file(vma->vm_file), vma->vm_start, vma->vm_end, vma->vm_pgoff << PAGE_SHIFT,
				       vma->vm_flags & VM_WRITE };
		return true;
	}
	return false;
}

static struct text *text_of(struct process *process, struct code *code)
{
	struct text *text;

	list_for_each_entry(text, &process->texts, link)
		if (code->start >= text->start && code->start < text->end)
			return text;
	text = kzalloc(sizeof(*text) + bitmap_size((code->end - code->start) >> PAGE_SHIFT), GFP_NOWAIT);
	if (!text)
		return NULL;
	*text = (struct text){ .start = code->start, .end = code->end };
	list_add(&text->link, &process->texts);
	chaos_read_elf(text, code->file, code->offset);
	if (text->go && process->state == SCANNING && in_range(current->mm->start_code, code->start, code->end - code->start)) {
		process->runtime = GO;
		if (get_nr_threads(current) == 2 && (process->main = chaos_go_main(text))) {
			chaos_may_stray(process->main);
			force_byte(process->main, INT3);
		}
	}
	return text;
}

/* Plants breakpoints in the pages of this range that the process has. Others follow when it gets them. */
void chaos_scan(struct process *process, unsigned long from, unsigned long to)
{
	struct code code;

	for (; process->runtime != JIT && from < to && find_code(from, to, &code); from = code.end) {
		struct text *text = code.is_writable ? NULL : text_of(process, &code);
		unsigned long page;

		fput(code.file);
		if (!text || process->main)
			continue;
		/* Backwards, because decoding a long function fetches the next pages. */
		for (page = min3(to, code.end, text->end); !text->is_released && (page -= PAGE_SIZE) >= max(from, code.start);)
			if (page_at(current->mm, page) && !test_and_set_bit((page - text->start) >> PAGE_SHIFT, text->scanned))
				chaos_find_sites(text, page, found);
	}
}

static void remove_site(struct site *site)
{
	chaos_disarm(site);
	chaos_may_stray(site->address);
	hash_del(&site->link);
	list_del(&site->retired);
	kfree(site);
}

/* A JIT may move or reuse the code of a loop that its thread has left. */
static void leave_loop(unsigned long address)
{
	struct site *site;
	struct code code;

	if (find_code(address, address + 1, &code))
		return fput(code.file);
	site = site_at(chaos_process(false), address);
	if (site)
		remove_site(site);
}

/* Precedes each system call. Code that is unloaded, or that a mocking library patches, loses its breakpoints. */
void chaos_release_code(struct uml_pt_regs *regs)
{
	unsigned long from = UPT_SYSCALL_ARG1(regs), to = from + UPT_SYSCALL_ARG2(regs);
	long call = UPT_SYSCALL_NR(regs);
	bool unmaps = call == __NR_munmap || call == __NR_mremap || (call == __NR_mmap && UPT_SYSCALL_ARG4(regs) & MAP_FIXED);
	struct process *process;
	struct hlist_node *next;
	struct text *text;
	struct site *site;
	int i;

	if (this_thread()->loop)
		leave_loop(xchg(&this_thread()->loop, 0));
	if (!(unmaps || (call == __NR_mprotect && UPT_SYSCALL_ARG3(regs) & PROT_WRITE)) || !(process = chaos_process(false)))
		return;
	list_for_each_entry(text, &process->texts, link) {
		if (to <= text->start || from >= text->end)
			continue;
		hash_for_each_safe(process->sites, i, next, site, link)
			if (site->address >= text->start && site->address < text->end)
				remove_site(site);
		/* It stays in the list, because another thread may be scanning it. */
		text->is_released = true;
		if (unmaps)
			text->end = 0;
	}
}

static void retire(struct process *process, struct site *site)
{
	if (!site || !site->is_armed || site->kind == LOOP)
		return;
	list_add_tail(&site->retired, &process->retired);
	chaos_disarm(site);
}

static void retire_page(struct process *process, unsigned long page)
{
	u8 *code = own_byte(page);
	int i;

	for (i = 0; code && i < PAGE_SIZE; i++)
		if (code[i] == INT3)
			retire(process, site_at(process, page + i));
}

/* Each trap arms one site that has been hit, or many that have not. */
void chaos_earn_traps(struct process *process, int count)
{
	struct site *site;

	process->traps += count;
	for (count *= 32; count > 0 && process->traps > 0 && !list_empty(&process->retired); count -= site->hits ? 32 : 1) {
		site = list_first_entry(&process->retired, struct site, retired);
		arm(site);
	}
}

/* Restores the file's byte, if an int3 without a site is ours. */
static bool remove_stray(unsigned long address)
{
	struct code code;
	u8 byte = INT3;
	loff_t at;

	if (current->ptrace || !test_bit(address % STRAYS, strays) || !find_code(address, address + 1, &code))
		return false;
	at = address - code.start + code.offset;
	kernel_read(code.file, &byte, 1, &at);
	fput(code.file);
	return byte != INT3 && force_byte(address, byte);
}

/* Saves the single step. */
static bool emulate_call(struct uml_pt_regs *regs)
{
	unsigned long next = UPT_IP(regs) + 5;
	s32 distance;

	if (copy_from_user(&distance, (void __user *)next - 4, 4) || copy_to_user((void __user *)UPT_SP(regs) - 8, &next, 8))
		return false;
	UPT_SP(regs) -= 8;
	UPT_IP(regs) = next + distance;
	return true;
}

/* The site may be freed while the thread waits. */
static void hit(struct process *process, struct site *site, struct uml_pt_regs *regs)
{
	struct point point = { .place = place_of(site->text, site->address) };
	/* One site in N lives N times as long. */
	u32 life = (process->runtime == INTERPRETER ? 8192 : 1024) / (1 + mix(point.place, site->hits - site->recent) % 128);

	process->traps--;
	/* For a call it is the first argument, such as a mutex or a channel. */
	point.operand = site->kind != CALL ? chaos_operand(regs, site->byte) : site->text->go ? UPT_AX(regs) : UPT_DI(regs);
	/* A local variable. */
	if (site->kind < CALL && point.operand - UPT_SP(regs) + 128 < 512)
		return chaos_disarm(site);
	if (++site->recent >= life + get_nr_threads(current))
		retire(process, site);
	if (process->traps < 0)
		retire_page(process, site->address & PAGE_MASK);
	point.number = mix(point.place + current->tgid, ++site->hits);
	point.follows = site->last && site->last != current->pid;
	site->last = current->pid;
	chaos_point(point);
}

/* Follows each SIGTRAP. Returns false if it is the program's own. */
int chaos_trap(struct uml_pt_regs *regs, int code)
{
	struct process *process = chaos_process(false);
	struct site *site = site_at(process, UPT_IP(regs) - 1);
	struct thread *thread = this_thread();

	if (code == TRAP_TRACE && thread->page) {
		chaos_protect(xchg(&thread->page, 0));
		return true;
	}
	if (code != SI_KERNEL || !(site ? site->is_armed : remove_stray(UPT_IP(regs) - 1)))
		return false;
	UPT_IP(regs)--;
	if (process && process->main == UPT_IP(regs)) {
		process->main = 0;
		chaos_scan(process, PAGE_SIZE, TASK_SIZE);
		return true;
	}
	if (!site)
		return true;
	if (site->kind == PAUSE) {
		/* The thread waits for another, which may be preempted. */
		UPT_IP(regs) += 2;
		if (++thread->pauses > MOST_PAUSES)
			retire(process, site);
		sleep_until(now() + (NSEC_PER_USEC << (chaos_has_preempted() ? min(thread->pauses / 2, 7) : 0)));
		return true;
	}
	thread->pauses = 0;
	if (site->kind == LOOP)
		chaos_loop_hit(process, site);
	else
		hit(process, site, regs);
	site = site_at(process, UPT_IP(regs));
	if (site && site->is_armed && !(site->byte == DIRECT_CALL && emulate_call(regs)))
		thread->step = UPT_IP(regs);
	return true;
}

/* host.c executes one instruction if this returns true, and then calls chaos_after_step(). Neither may sleep. */
int chaos_before_step(unsigned long ip)
{
	struct site *site;

	if (!ip || this_thread()->step != ip)
		return false;
	site = site_at(chaos_process(false), ip);
	if (site)
		replace(ip, INT3, site->byte);
	return true;
}

/* Returns whether the thread continues without the kernel. */
int chaos_after_step(int is_done)
{
	struct thread *thread = this_thread();
	struct site *site = site_at(chaos_process(false), thread->step);

	if (site && site->is_armed)
		replace(site->address, site->byte, INT3);
	if (is_done)
		thread->step = 0;
	return is_done && !thread->page;
}
