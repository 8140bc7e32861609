/* Tests that each assume something about their machine, and print TAP. */
#include <dirent.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static int failures, tests;
static struct sockaddr_in address;

static void check(const char *name, int holds)
{
	printf("%s %d - %s\n", holds ? "ok" : "not ok", ++tests, name);
	failures += !holds;
}

static int listener(void)
{
	int server = socket(AF_INET, SOCK_STREAM, 0);
	socklen_t size = sizeof(address);

	listen(server, 1);
	getsockname(server, (void *)&address, &size);
	return server;
}

int main(void)
{
	int port, server, client = socket(AF_INET, SOCK_STREAM, 0);
	char data[9000] = "";
	struct timespec before, after;
	time_t start = time(NULL);

	puts("TAP version 13");
	sleep(10);
	check("same_day", time(NULL) / 86400 == start / 86400);

	mkdir("/tmp/d", 0700);
	check("dot_first", !strcmp(readdir(opendir("/tmp/d"))->d_name, "."));

	close(listener());
	port = address.sin_port;
	server = listener();
	check("new_port", address.sin_port != port);

	connect(client, (void *)&address, sizeof(address));
	server = accept(server, NULL, NULL);
	clock_gettime(CLOCK_MONOTONIC, &before);
	check("small_read", write(client, data, 1000) == read(server, data, sizeof(data)));
	check("large_read", write(client, data, sizeof(data)) == read(server, data, sizeof(data)));
	clock_gettime(CLOCK_MONOTONIC, &after);
	check("quick", after.tv_sec - before.tv_sec + (after.tv_nsec - before.tv_nsec) / 1e9 < 0.1);
	printf("1..%d\n", tests);
	return failures;
}
