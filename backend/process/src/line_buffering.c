/* Preloaded into nodes whose log is evidence. It needs no particular C library, so it also loads in containers. */

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#pragma weak stdout
#pragma weak setvbuf
#pragma weak fcntl
#pragma weak getenv
#pragma weak lseek
#pragma weak strncmp

__attribute__((weak)) int PySys_AddAuditHook(int (*hook)(const char *, void *, void *), void *data);
__attribute__((weak)) int PyRun_SimpleStringFlags(const char *code, void *flags);

/* `python -I` ignores PYTHONUNBUFFERED. */
static int flush_python(const char *event, void *arguments, void *data)
{
	if (!strncmp(event, "cpython.run_", 12))
		PyRun_SimpleStringFlags("__import__('sys').__stdout__.reconfigure(line_buffering=True)", NULL);
	return 0;
}

__attribute__((constructor)) static void flush_each_line(void)
{
	/* A closed output has no stream. */
	if (!setvbuf || fcntl(STDOUT_FILENO, F_GETFD) < 0)
		return;
	/* Output into a file is data, and keeps its buffer. */
	if (lseek(STDOUT_FILENO, 0, SEEK_CUR) >= 0) {
		char *unbuffered = PySys_AddAuditHook ? getenv("PYTHONUNBUFFERED") : NULL;

		/* This is PYTHON_UNBUFFERED, so the user has not set it. Python ignores an empty value. */
		if (unbuffered && !strncmp(unbuffered, "01", 3))
			*unbuffered = '\0';
		return;
	}
	setvbuf(stdout, NULL, _IOLBF, 0);
	if (PySys_AddAuditHook)
		PySys_AddAuditHook(flush_python, NULL);
}

/* AddressSanitizer would refuse to start behind another library, and `run` may replace ASAN_OPTIONS. */
const char *__asan_default_options(void)
{
	return "verify_asan_link_order=0";
}
