// SPDX-License-Identifier: GPL-2.0
/*
 * Exact runs, the host's side: keeps the host's limits away from programs.
 *
 * Linux would pass a failure of the host on as an error code or as SIGSEGV, and the program would be blamed. So a limit is
 * either avoided without Linux noticing, or the machine exits and names it.
 */

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <chaos.h>
#include <os.h>

/* The exit code after a failure of the host. */
#define HOST_FAILED 69

void chaos_host_failed(const char *format, ...)
{
	char text[200];
	va_list values;

	va_start(values, format);
	vsnprintf(text, sizeof(text), format, values);
	va_end(values);
	os_warn("\nchaos: %s\n", text);
	_exit(HOST_FAILED);
}

/* Follows a failed system call of the host. Returns unless the host lacks a resource. */
void chaos_check_error(int error)
{
	if (error == EMFILE)
		chaos_host_failed("the host's limit on open files was reached: raise `ulimit -n`");
	if (error == ENFILE)
		chaos_host_failed("the host's limit on open files was reached: raise `fs.file-max`");
	/* Stubs need more addresses and mappings there. */
	if (error == ENOMEM && chaos_fast_path)
		_exit(CHAOS_FAST_PATH_FAILED);
	if (error == ENOMEM)
		chaos_host_failed("the host refused memory: check its free memory, `ulimit -v` and `vm.max_map_count`");
}

/*
 * hostfs keeps a descriptor for each cached inode. Beyond the limit they are closed in turn, and hostfs reopens a file when
 * it reads it. Each new stub copies the table, so it stays small even if the host allows more.
 */
#define MOST_DESCRIPTORS 4096
/* For the console, the memory, sockets and directories. */
#define OTHER_DESCRIPTORS 48

/* Where hostfs stores each descriptor. */
static int *owners[MOST_DESCRIPTORS];
static int owned;

void chaos_forget_file(int fd)
{
	if (fd < 0 || fd >= MOST_DESCRIPTORS || !owners[fd])
		return;
	owners[fd] = NULL;
	owned--;
}

/* A later call may close this descriptor, and set it to -1. */
void chaos_cache_file(int *fd)
{
	static struct rlimit limit;
	static int next;

	if (!limit.rlim_cur && (syscall(SYS_getrlimit, RLIMIT_NOFILE, &limit) || limit.rlim_cur > MOST_DESCRIPTORS))
		limit.rlim_cur = MOST_DESCRIPTORS;
	for (; owned && owned + OTHER_DESCRIPTORS >= limit.rlim_cur; next = (next + 1) % MOST_DESCRIPTORS) {
		if (!owners[next])
			continue;
		*owners[next] = -1;
		chaos_forget_file(next);
		close(next);
	}
	if (*fd < MOST_DESCRIPTORS) {
		owners[*fd] = fd;
		owned++;
	}
}

/* In seconds, or 0. It is not on the command line, which is an input of the run. */
unsigned long chaos_cpu_limit(void)
{
	const char *text = getenv("CHAOS_CPU_SECONDS");

	return text ? strtoul(text, NULL, 10) : 0;
}
