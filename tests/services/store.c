/*
 * A key/value server for tests of disk faults: `GET /k1` reads, and `GET /k1/7` writes. It is in C because it restarts
 * often, and because other runtimes hide EINTR. Without arguments it is correct, and overwrites one sector per key.
 *
 * Also correct:
 *   dsync      opens its file with O_DSYNC instead of calling fdatasync
 *   journal    appends records, whose tearing it notices, to a new file at each start
 *   rewrite    with `journal`: writes a record again until its fdatasync succeeds
 *   timer      gets a signal every 10 ms, without SA_RESTART
 *   chatty     keeps a log and a pid file in its working directory
 * Flaws:
 *   direct     relies on O_DIRECT
 *   range      relies on sync_file_range
 *   retry      repeats a failed fdatasync once
 *   wide       overwrites records of many sectors in place
 *   no-dir     with `journal`: does not fsync the directory
 *   strict     with `journal`: exits if a record is incomplete
 *   eof        takes a failed read for the end of its file
 *   elsewhere   keeps its data in its working directory
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

enum { KEYS = 16, SECTOR = 512, WIDE = 24 * SECTOR, WORDS = SECTOR / sizeof(long) };

static char **options;
static long values[KEYS];
static _Alignas(4096) long record[WIDE / sizeof(long)];
static int file, size;

static bool has(const char *option)
{
	for (char **it = options; *it; it++)
		if (!strcmp(*it, option))
			return true;
	return false;
}

static void check(bool ok, const char *what)
{
	if (!ok) {
		perror(what);
		exit(1);
	}
}

/* Each sector has the key and the value plus one, so that zeros mean nothing. */
static void encode(long key, long value)
{
	for (int at = 0; at < size / SECTOR; at++) {
		record[at * WORDS] = key;
		record[at * WORDS + 1] = value + 1;
	}
}

static bool is_whole(void)
{
	for (int at = 1; at < size / SECTOR; at++)
		if (memcmp(record, record + at * WORDS, 2 * sizeof(long)))
			return false;
	return true;
}

static void load(int from)
{
	bool has_hole = false;
	ssize_t got;

	/* What a killed process wrote is about to be served. */
	check(!fdatasync(from), "fdatasync");
	while ((got = read(from, record, size)) > 0) {
		if (got < size || !is_whole()) {
			check(has("journal") && !has("strict"), "torn record");
			return;
		}
		check(!(has("rewrite") && has_hole && record[1]), "hole before a record");
		has_hole |= !record[1];
		if (record[1])
			values[record[0]] = record[1];
	}
	check(!got || has("eof"), "read");
}

static void open_data(void)
{
	int flags = O_RDWR | O_CREAT | (has("dsync") ? O_DSYNC : 0) | (has("direct") ? O_DIRECT : 0);
	char name[32] = "data";

	size = has("wide") || has("journal") ? WIDE : SECTOR;
	for (int number = 0; has("journal"); number++) {
		snprintf(name, sizeof(name), "journal-%d", number);
		if ((file = open(name, O_RDONLY)) < 0)
			break;
		load(file);
		close(file);
	}
	check((file = open(name, flags, 0600)) >= 0, "open");
	if (!has("journal")) {
		load(file);
		memset(record, 0, size);
		/* Overwrites need no change of metadata. */
		for (off_t end = lseek(file, 0, SEEK_END); end < KEYS * size; end += size)
			check(write(file, record, size) == size, "write");
	}
	check(has("no-dir") || !fsync(open(".", O_RDONLY)), "fsync");
}

static void store(long key, long value)
{
	off_t at = has("journal") ? lseek(file, 0, SEEK_END) : key * size;

	encode(key, value);
	check(pwrite(file, record, size, at) == size, "write");
	if (size == WIDE)
		usleep(10000);
	while (has("rewrite") && fdatasync(file)) {
		usleep(10000);
		check(pwrite(file, record, size, at) == size, "write");
	}
	if (has("range"))
		check(!sync_file_range(file, at, size, SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER), "range");
	else if (!has("direct") && !has("dsync") && fdatasync(file))
		check(has("retry") && !fdatasync(file), "fdatasync");
	values[key] = value + 1;
}

static FILE *open_log(void)
{
	FILE *owner = fopen("owner", "a+");

	fgetc(owner);
	fclose(owner);
	owner = fopen("owner", "w");
	fprintf(owner, "%d\n", getpid());
	fclose(owner);
	return fopen("requests", "a");
}

static void serve(int client, FILE *log)
{
	char text[512] = "", body[24] = "";
	long key, value;
	ssize_t got;
	int fields;

	while ((got = read(client, text, sizeof(text) - 1)) < 0 && errno == EINTR)
		;
	fields = sscanf(text, "GET /k%ld/%ld", &key, &value);
	if (fields < 1 || key < 0 || key >= KEYS)
		return;
	if (log && fputs(text, log) >= 0)
		fflush(log);
	if (fields == 2)
		store(key, value);
	if (values[key])
		snprintf(body, sizeof(body), "%ld", values[key] - 1);
	dprintf(client, "HTTP/1.1 %s\r\nConnection: close\r\nContent-Length: %zu\r\n\r\n%s",
		*body ? "200 OK" : "404 Not Found", strlen(body), body);
}

static void tick(int number)
{
	(void)number;
}

int main(int count, char **words)
{
	struct sockaddr_in address = { .sin_family = AF_INET, .sin_port = htons(atoi(getenv("CHAOS_PORT"))) };
	int server = socket(AF_INET, SOCK_STREAM, 0);
	FILE *log;

	(void)count;
	options = words + 1;
	signal(SIGPIPE, SIG_IGN);
	log = has("chatty") ? open_log() : NULL;
	check(has("elsewhere") || !chdir(getenv("CHAOS_DATA")), "chdir");
	open_data();
	if (has("timer")) {
		sigaction(SIGALRM, &(struct sigaction){ .sa_handler = tick }, NULL);
		setitimer(ITIMER_REAL, &(struct itimerval){ { 0, 10000 }, { 0, 10000 } }, NULL);
	}
	setsockopt(server, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int));
	check(!bind(server, (struct sockaddr *)&address, sizeof(address)) && !listen(server, 64), "listen");
	for (;;) {
		int client = accept(server, NULL, NULL);

		if (client >= 0) {
			serve(client, log);
			close(client);
		}
	}
}
