// The environment, files and addresses of a node. Any disk error terminates the process.
#pragma once
#include <netinet/in.h>

#define REQUIRE(condition) ((condition) ? (void)0 : fatal(#condition))

static inline int min(int a, int b) { return a < b ? a : b; }
static inline int max(int a, int b) { return a > b ? a : b; }

_Noreturn void fatal(const char *condition);
// Selects the bug, and enters the data directory.
void init_process(void);
long random_below(long limit);

int own_index(void);
int cluster_size(void);
struct sockaddr_in node_address(int index, const char *port_variable);
int bind_socket(int type, const char *port_variable);

int open_file(const char *name, int flags);
// Returns fewer bytes only at the end of the file.
int read_all(int fd, void *data, int bytes);
void write_all(int fd, const void *data, int bytes);
void fsync_directory(void);
// Flushes a file, and durably renames it.
void publish(int fd, const char *from, const char *to);
