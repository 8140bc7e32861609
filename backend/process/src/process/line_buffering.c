/* Preloaded into nodes whose log is evidence. It needs no particular C library, so it also loads in containers. */

#include <stdio.h>
#include <unistd.h>

#pragma weak stdout
#pragma weak setvbuf
#pragma weak lseek

__attribute__((constructor)) static void flush_each_line(void)
{
	/* Output into a file is data, and keeps its buffer. */
	if (setvbuf && lseek(STDOUT_FILENO, 0, SEEK_CUR) < 0)
		setvbuf(stdout, NULL, _IOLBF, 0);
}

/* AddressSanitizer would refuse to start behind another library. */
const char *__asan_default_options(void)
{
	return "verify_asan_link_order=0";
}
