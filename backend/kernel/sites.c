// SPDX-License-Identifier: GPL-2.0
/*
 * Exact runs: finds the instructions of a page of code at which another thread could interfere.
 *
 * A breakpoint in the middle of an instruction, or in a table between functions, would corrupt the program. So this
 * decodes only from the start of a function to its end. Stripped programs still list these, in order to unwind stacks.
 */

#include <linux/ctype.h>
#include <linux/elf.h>
#include <linux/fs.h>
#include "chaos_machine.h"

/* Linux's own decoder, which User-Mode Linux does not build. */
#include "../../x86/lib/inat.c"
#include "../../x86/lib/insn.c"

#define peek(type, address) ({ type value_ = 0; copy_from_user(&value_, (void __user *)(address), sizeof(type)) ? 0 : value_; })

static bool read_at(struct file *file, loff_t at, void *to, size_t size)
{
	return kernel_read(file, to, size, &at) == size;
}

/* Whether the name starts with one of these words. */
static bool is_among(const char *name, const char *words)
{
	size_t size;

	for (; (size = strcspn(words, " ")); words = skip_spaces(words + size))
		if (!strncmp(name, words, size))
			return true;
	return false;
}

/* Go is recognized later, by its table. */
enum runtime chaos_runtime(void)
{
	VMA_ITERATOR(all, current->mm, 0);
	struct vm_area_struct *vma;
	const char *name;

	guard(mmap_read_lock)(current->mm);
	for_each_vma(all, vma) {
		if (!vma->vm_file || !(vma->vm_flags & VM_EXEC))
			continue;
		name = vma->vm_file->f_path.dentry->d_name.name;
		if (is_among(name, "libjvm. libnode. libcoreclr. beam.smp") || !strcmp(name, "node"))
			return JIT;
		if (is_among(name, "python2 python3 libpython"))
			return INTERPRETER;
	}
	return NATIVE;
}

/* Whether a mangled name of Rust or C++ belongs to a standard library, a test runner or a scheduler. */
static bool is_library(const char *name)
{
	const char *crate = strstarts(name, "_R") ? strstr(name, "Cs") : NULL;

	/* An optimizer inlines the bodies of threads and tasks into these. */
	if (strstr(name, "begin_short_backtrace") || strstr(name, "vtable.shim") || strstr(name, "_State_impl") ||
	    (strstr(name, "7runtime4task") && strstr(name, "4poll")))
		return false;
	if (is_among(name, "_ZSt _ZNS _ZNKS _ZN9__gnu_cxx _ZN7testing _ZNK7testing"))
		return true;
	crate = crate ? strchr(crate, '_') : strstarts(name, "_ZN") ? name + 2 : NULL;
	if (!crate++)
		return false;
	if (is_among(crate, "3std 4core 5alloc 4test 7getopts 9hashbrown 5tokio 3mio"))
		return true;
	while (isdigit(*crate))
		crate++;
	/* `<Type as Trait>::method` */
	return strstarts(crate, "_$LT$") && is_among(crate + 5, "std.. core.. alloc.. hashbrown.. tokio.. mio.. T$ I$ usize$");
}

/* With a zero after its end. */
static void *read_section(struct file *file, Elf64_Shdr *section)
{
	void *bytes = section->sh_size < SZ_32M ? kvzalloc(section->sh_size + 1, GFP_KERNEL) : NULL;

	if (bytes)
		read_at(file, section->sh_offset, bytes, section->sh_size);
	return bytes;
}

static void mark_libraries(struct text *text, struct file *file, Elf64_Shdr *table, Elf64_Shdr *strings)
{
	unsigned long size = text->end - text->start, at, i;
	Elf64_Sym *symbols __free(kvfree) = read_section(file, table);
	char *names __free(kvfree) = read_section(file, strings);

	for (i = 0; symbols && names && i < table->sh_size / sizeof(*symbols); i++) {
		at = text->bias + symbols[i].st_value - text->start;
		if (at < size && symbols[i].st_name < strings->sh_size && is_library(names + symbols[i].st_name) &&
		    (text->library || (text->library = kvzalloc(bitmap_size(size / 4), GFP_KERNEL))))
			__set_bit(at / 4, text->library);
	}
}

/* `offset` is that of text->start in the file. */
void chaos_read_elf(struct text *text, struct file *file, unsigned long offset)
{
	const char *library = file->f_path.dentry->d_name.name;
	unsigned long frames = 0, module = 0;
	Elf64_Shdr names, section, strings;
	Elf64_Phdr segment;
	Elf64_Ehdr elf;
	char name[24] = "";
	int i;

	if (!read_at(file, 0, &elf, sizeof(elf)) || memcmp(elf.e_ident, ELFMAG "\2", SELFMAG + 1))
		return;
	/* Some verify their own code, and sanitizers would use up the traps. */
	if (is_among(library, "libcrypto. libgcrypt. fips.so libasan. libtsan. libubsan. libclang_rt."))
		return;
	text->is_system = is_among(library, "libc.so libc-2. libpthread ld- libgcc_s. libm.so libstdc++.");
	for (i = 0; i < elf.e_phnum && read_at(file, elf.e_phoff + i * sizeof(segment), &segment, sizeof(segment)); i++) {
		if (segment.p_type == PT_LOAD && segment.p_flags & PF_X && (segment.p_offset & PAGE_MASK) <= offset)
			text->bias = text->start - offset + segment.p_offset - segment.p_vaddr;
		if (segment.p_type == PT_GNU_EH_FRAME)
			frames = segment.p_vaddr;
	}
	/* Version 1, with the encodings that linkers use. */
	if (frames && peek(u32, text->bias + frames) == 0x3b031b01)
		text->frames = text->bias + frames;
	if (text->is_system || !read_at(file, elf.e_shoff + elf.e_shstrndx * sizeof(names), &names, sizeof(names)))
		return;
	for (i = 0; i < elf.e_shnum && read_at(file, elf.e_shoff + i * sizeof(section), &section, sizeof(section)); i++) {
		read_at(file, names.sh_offset + section.sh_name, name, sizeof(name) - 1);
		/* Go 1.18 and later. */
		if ((!strcmp(name, ".gopclntab") || !strcmp(name, ".data.rel.ro.gopclntab")) &&
		    (peek(u32, text->bias + section.sh_addr) | 1) == 0xfffffff1)
			text->go = text->bias + section.sh_addr;
		if (!strcmp(name, ".go.module"))
			module = text->bias + section.sh_addr;
		if (section.sh_type == SHT_SYMTAB && !text->go && !text->library && chaos_skips_libraries() &&
		    read_at(file, elf.e_shoff + section.sh_link * sizeof(strings), &strings, sizeof(strings)))
			mark_libraries(text, file, &section, &strings);
	}
	/* pcHeader.textStart, or from Go 1.26 on moduledata.text. */
	if (text->go)
		text->go_start = peek(u64, module ? module + 176 : text->go + 24);
	if (text->go_start < text->start || text->go_start >= text->end)
		text->go = 0;
}

static enum site_kind kind_of(struct insn *insn)
{
	const u8 *op = insn->opcode.bytes;
	u8 modrm = insn->modrm.value;

	if (insn->length == 2 && insn->kaddr[0] == 0xf3 && op[0] == 0x90)
		return PAUSE;
	if (!insn_is_avx_or_xop(insn) && (op[0] == 0xe8 || (op[0] == 0xff && X86_MODRM_REG(modrm) == 2)))
		return CALL;
	/* No operand in memory, `lea`, `nop`, a jump through a table, or thread-local storage. */
	if (!insn->modrm.nbytes || X86_MODRM_MOD(modrm) == 3 || op[0] == 0x8d || (op[0] == 0x0f && op[1] == 0x1f) ||
	    (op[0] == 0xff && X86_MODRM_REG(modrm) > 2) || insn->kaddr[0] == 0x64)
		return NO_SITE;
	if (memchr(insn->prefixes.bytes, 0xf0, 4) || op[0] == 0x86 || op[0] == 0x87)
		return ATOMIC;
	/* The stack, and Go's check of its size. */
	if ((insn->sib.nbytes && X86_SIB_BASE(insn->sib.value) == 4 && !X86_REX_B(insn->rex_prefix.value)) ||
	    !memcmp(insn->kaddr, "\x49\x3b\x66\x10", 4))
		return NO_SITE;
	if (op[0] == 0x0f)
		return memchr("\x11\x29\x7f\xd6", op[1], 4) ? STORE : LOAD;
	if (op[0] >= 0x80 && op[0] <= 0x83)
		return X86_MODRM_REG(modrm) == 7 ? LOAD : STORE;
	return (op[0] < 0x38 && op[0] % 8 < 2) || memchr("\x88\x89\xc6\xc7\xfe\xff", op[0], 6) ? STORE : LOAD;
}

/* The address that the next instruction uses, whose first byte is `byte`. It only guides the search, and may be wrong. */
unsigned long chaos_operand(struct uml_pt_regs *regs, u8 byte)
{
	static const u8 names[] = { HOST_AX, HOST_CX, HOST_DX, HOST_BX, HOST_SP, HOST_BP, HOST_SI, HOST_DI,
				    HOST_R8, HOST_R9, HOST_R10, HOST_R11, HOST_R12, HOST_R13, HOST_R14, HOST_R15 };
	u8 code[MAX_INSN_SIZE] = { byte }, rex, sib, base, index;
	unsigned long address = offset_in_page(UPT_IP(regs)), size = min(sizeof(code), PAGE_SIZE - address);
	struct page *page = page_at(current->mm, UPT_IP(regs));
	struct insn insn;

	if (!page)
		return 0;
	memcpy(code + 1, page_address(page) + address + 1, size - 1);
	if (insn_decode(&insn, code, size, INSN_MODE_64))
		return 0;
	address = insn.displacement.value;
	if (insn_rip_relative(&insn))
		return address + UPT_IP(regs) + insn.length;
	rex = insn.rex_prefix.value, sib = insn.sib.value;
	base = insn.sib.nbytes ? X86_SIB_BASE(sib) : X86_MODRM_RM(insn.modrm.value);
	index = X86_SIB_INDEX(sib) + 8 * !!X86_REX_X(rex);
	if (insn.sib.nbytes && index != 4)
		address += regs->gp[names[index]] << X86_SIB_SCALE(sib);
	if (base != 5 || X86_MODRM_MOD(insn.modrm.value))
		address += regs->gp[names[base + 8 * !!X86_REX_B(rex)]];
	return address;
}

/* A function whose instructions do not end where it ends contains data, and gets no sites. */
static void decode(struct text *text, unsigned long start, unsigned long size, found_site *found)
{
	int rarity = chaos_function_rarity(text, start);
	unsigned long at = 0;
	struct insn insn;
	u8 *code, *kinds;

	if (!size || size > SZ_256K || start < text->start || start + size > text->end ||
	    (text->library && test_bit((start - text->start) / 4, text->library)) ||
	    !one_in(mix(~chaos_seed(), start - text->bias), rarity) || !(code = kvzalloc(2 * size + 4, GFP_KERNEL)))
		return;
	kinds = code + size + 4;
	if (copy_from_user(code, (void __user *)start, size))
		size = 0;
	for (; at < size; at += insn.length) {
		code[at] = chaos_uncovered(start + at, chaos_original(start + at, code[at]));
		if (insn_decode(&insn, code + at, size - at, INSN_MODE_64))
			break;
		kinds[at] = kind_of(&insn);
	}
	if (at == size)
		for (at = 0; at < size; at++)
			if (kinds[at])
				found(text, start + at, code[at], kinds[at]);
	kvfree(code);
}

/* Both tables are sorted pairs of 32 bits, of which the first is the function's distance from `base`. */
static u32 first_function(unsigned long table, u32 count, unsigned long base, unsigned long page)
{
	u32 low = 0;

	while (low < count) {
		u32 middle = (low + count) / 2;

		if (base + peek(s32, table + 8 * middle) < page)
			low = middle + 1;
		else
			count = middle;
	}
	return low;
}

/* Go's scheduler, and code that only computes or only starts a test. Preemptions there are wasted. */
static bool is_skipped(const char *name)
{
	if (is_among(name, "runtime.map internal/sync internal/runtime/maps"))
		return false;
	return !strpbrk(name, "./") ||
	       is_among(name, "runtime. runtime/ internal/ testing. testing/ unicode. unicode/ regexp. regexp/ flag. fmt. "
			"strconv. strings. reflect. syscall. os. sort. crypto/ vendor/ compress/ encoding/ type. type: go: "
			"time.Time. time.(*Time). time.Now time.now time.Duration. math. math/big. path. path/");
}

/* The address of main.main, which is among the last functions, or 0. */
unsigned long chaos_go_main(struct text *text)
{
	unsigned long table = text->go + peek(u64, text->go + 64), names = text->go + peek(u64, text->go + 32);
	unsigned long base = text->go_start, i = peek(u64, text->go + 8);
	char name[sizeof("main.main")];

	while (i--) {
		unsigned long entry = table + peek(u32, table + 8 * i + 4), at = names + peek(s32, entry + 4);

		if (!copy_from_user(name, (void __user *)at, sizeof(name)) && !memcmp(name, "main.main", sizeof(name)))
			return base + peek(u32, table + 8 * i);
	}
	return 0;
}

void chaos_find_sites(struct text *text, unsigned long page, found_site *found)
{
	unsigned long table, base, start, entry;
	char name[48] = "";
	u32 count, i;

	if (chaos_function_rarity(text, page) < 0)
		return;
	if (text->go) {
		count = peek(u64, text->go + 8);
		base = text->go_start;
		table = text->go + peek(u64, text->go + 64);
	} else if (text->frames) {
		count = peek(u32, text->frames + 8);
		base = text->frames;
		table = text->frames + 12;
	} else {
		return;
	}
	for (i = first_function(table, count, base, page); i < count; i++) {
		start = base + peek(s32, table + 8 * i);
		entry = (text->go ? table : base) + peek(s32, table + 8 * i + 4);
		if (start >= page + PAGE_SIZE)
			break;
		if (text->go) {
			entry = text->go + peek(u64, text->go + 32) + peek(s32, entry + 4);
			if (!copy_from_user(name, (void __user *)entry, sizeof(name) - 1) && !is_skipped(name))
				decode(text, start, base + peek(s32, table + 8 * i + 8) - start, found);
		/* The entry of glibc's signal trampoline starts one byte early, at an odd address. */
		} else if (entry + 8 + peek(s32, entry + 8) == start && !(start % 16 == 15 && peek(u32, entry + 12) == 10)) {
			decode(text, start, peek(u32, entry + 12), found);
		}
	}
}
