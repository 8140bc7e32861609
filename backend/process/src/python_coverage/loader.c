/* Preloaded into nodes, to start agent.py in each interpreter of Python. Unlike `sitecustomize`, it also works with -I and -S. */

#include <string.h>

#pragma weak strncmp

__attribute__((weak)) int PySys_AddAuditHook(int (*hook)(const char *, void *, void *), void *data);
__attribute__((weak)) int PyRun_SimpleStringFlags(const char *code, void *flags);

static int start_agent(const char *event, void *arguments, void *data)
{
	static int has_started;

	if (!has_started && !strncmp(event, "cpython.run_", 12)) {
		has_started = 1;
		PyRun_SimpleStringFlags("exec(__import__('posix').environ.get(b'CHAOS_PYTHON_AGENT', ''), {})", NULL);
	}
	return 0;
}

__attribute__((constructor)) static void add_hook(void)
{
	if (PySys_AddAuditHook)
		PySys_AddAuditHook(start_agent, NULL);
}
