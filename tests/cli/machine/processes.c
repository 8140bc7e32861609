/* Two processes rewrite one file: in place, or with an argument by a rename. */
#include <fcntl.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

static void save(const char *path)
{
	int file = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0644); /* empties it */

	dprintf(file, "x");
}

int main(int count, char **arguments)
{
	int child, status = 0, is_empty;
	char byte;

	save("settings");
	child = fork();
	usleep(child ? 1000 : 3000);
	is_empty = read(open("settings", O_RDONLY), &byte, 1) != 1;
	if (count > 1) {
		save(child ? "parent" : "child");
		rename(child ? "parent" : "child", "settings");
	} else {
		save("settings");
	}
	wait(&status);
	return is_empty || status;
}
