#include "os.h"
#include "bug.h"
#include <arpa/inet.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

const char *enabled_bug = "none";
static int directory;

void fatal(const char *condition) {
    fprintf(stderr, "`%s` does not hold (last error: %m)\n", condition);
    exit(1);
}

static const char *setting(const char *name) {
    if (getenv(name)) return getenv(name);
    fprintf(stderr, "`%s` is not set: start this server with `chaos run`\n", name);
    exit(64);
}

void init_process(void) {
    if (getenv("BUG")) enabled_bug = getenv("BUG");
    setlinebuf(stdout);
    REQUIRE(chdir(setting("CHAOS_DATA")) == 0);
    directory = open_file(".", O_RDONLY);
}

long random_below(long limit) {
    unsigned long number;
    REQUIRE(getrandom(&number, sizeof number, 0) == sizeof number);
    return number % limit;
}

int own_index(void) { return atoi(setting("CHAOS_INDEX")); }

int cluster_size(void) {
    int size = 1;
    for (const char *at = setting("CHAOS_IPS"); *at; at++) size += *at == ',';
    return size;
}

struct sockaddr_in node_address(int index, const char *port_variable) {
    const char *list = setting("CHAOS_IPS");
    while (index--) list = strchr(list, ',') + 1;
    char ip[16];
    REQUIRE(sscanf(list, "%15[^,]", ip) == 1);
    return (struct sockaddr_in){AF_INET, htons(atoi(setting(port_variable))), {inet_addr(ip)}};
}

int bind_socket(int type, const char *port_variable) {
    struct sockaddr_in own = node_address(own_index(), port_variable);
    int fd = socket(AF_INET, type | SOCK_NONBLOCK, 0);
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    REQUIRE(bind(fd, (struct sockaddr *)&own, sizeof own) == 0);
    if (type == SOCK_STREAM) REQUIRE(listen(fd, SOMAXCONN) == 0);
    return fd;
}

int open_file(const char *name, int flags) {
    int fd = open(name, flags, 0644);
    REQUIRE(fd >= 0);
    return fd;
}

int read_all(int fd, void *data, int bytes) {
    int total = 0;
    while (total < bytes) {
        int count = read(fd, (char *)data + total, bytes - total);
        REQUIRE(count >= 0);
        if (count == 0) break;
        total += count;
    }
    return total;
}

void write_all(int fd, const void *data, int bytes) { REQUIRE(write(fd, data, bytes) == bytes); }

void fsync_directory(void) { REQUIRE(fsync(directory) == 0); }

void publish(int fd, const char *from, const char *to) {
    REQUIRE(fsync(fd) == 0);
    REQUIRE(rename(from, to) == 0);
    fsync_directory();
}
