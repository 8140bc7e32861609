// The event loop. Like an HTTP client, an RPC takes an idle connection or opens a new one, so RPCs can overtake each other.
#define _GNU_SOURCE
#include "raft.h"
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

// MAX_SOCKETS leaves descriptors for files below the usual limit of 1024.
enum { MAX_SOCKETS = 1000, IDLE_PER_PEER = 4, DIAL_TIMEOUT_US = 200000, RPC_TIMEOUT_US = 2000000 };

typedef enum { FREE, CLIENT_LISTENER, PEER_LISTENER, CLIENT, INBOUND, DIALING, CALLING, IDLE } SocketState;

typedef struct {
    char *bytes;
    size_t length;
} Buffer;

typedef struct {
    SocketState state;
    int peer;
    long deadline; // Only while DIALING or CALLING.
    Buffer in, out;
} Socket;

static Raft raft;
static Socket sockets[MAX_SOCKETS]; // By file descriptor.
static int highest_fd;
static long wakeup_us;

long now(void) { return wakeup_us; }

static void read_clock(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    wakeup_us = time.tv_sec * 1000000 + time.tv_nsec / 1000;
}

void announce_leader(Raft *r) { printf("became leader in term %d\n", r->term); }

static void push(Buffer *buffer, const void *data, size_t bytes) {
    if (bytes == 0) return;
    buffer->bytes = realloc(buffer->bytes, buffer->length + bytes);
    REQUIRE(buffer->bytes);
    memcpy(buffer->bytes + buffer->length, data, bytes);
    buffer->length += bytes;
}

static void consume(Buffer *buffer, size_t bytes) {
    buffer->length -= bytes;
    memmove(buffer->bytes, buffer->bytes + bytes, buffer->length);
}

static bool adopt(int fd, SocketState state) {
    if (fd >= MAX_SOCKETS) close(fd);
    if (fd < 0 || fd >= MAX_SOCKETS) return false;
    sockets[fd] = (Socket){.state = state};
    highest_fd = max(highest_fd, fd);
    return true;
}

static void drop(int fd) {
    if (sockets[fd].state == CLIENT) on_hangup(&raft, fd);
    free(sockets[fd].in.bytes);
    free(sockets[fd].out.bytes);
    close(fd);
    sockets[fd] = (Socket){.state = FREE};
}

// The next poll reports any error.
static void flush(int fd) {
    int sent = send(fd, sockets[fd].out.bytes, sockets[fd].out.length, MSG_NOSIGNAL);
    if (sent > 0) consume(&sockets[fd].out, sent);
}

void respond(int client, const char *line) {
    push(&sockets[client].out, line, strlen(line));
    push(&sockets[client].out, "\n", 1);
    flush(client);
}

// Returns -1 unless the peer has more than `skipped` idle connections.
static int find_idle(int peer, int skipped) {
    for (int fd = highest_fd; fd >= 0; fd--) {
        if (sockets[fd].state == IDLE && sockets[fd].peer == peer && skipped-- == 0) return fd;
    }
    return -1;
}

static int dial(int peer) {
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    if (!adopt(fd, DIALING)) return -1;
    sockets[fd].peer = peer;
    sockets[fd].deadline = now() + DIAL_TIMEOUT_US;
    struct sockaddr_in address = node_address(peer, "CHAOS_PEER_PORT");
    if (connect(fd, (struct sockaddr *)&address, sizeof address) == 0 || errno == EINPROGRESS) return fd;
    drop(fd);
    return -1;
}

static void begin_call(int fd) {
    sockets[fd].state = CALLING;
    sockets[fd].deadline = now() + RPC_TIMEOUT_US;
    flush(fd);
}

void call(Raft *r, int peer, Message *m, Entry *entries) {
    REQUIRE(peer != r->id);
    int fd = find_idle(peer, 0);
    if (fd < 0) fd = dial(peer);
    if (fd < 0) return;
    push(&sockets[fd].out, m, sizeof *m);
    push(&sockets[fd].out, entries, m->count * sizeof(Entry));
    if (sockets[fd].state == IDLE) begin_call(fd);
}

static void read_commands(int fd) {
    Buffer *in = &sockets[fd].in;
    char *end;
    while ((end = memchr(in->bytes, '\n', in->length))) {
        *end = 0;
        Pair command;
        if (parse_command(in->bytes, &command)) on_command(&raft, fd, command);
        else respond(fd, "ERR bad command");
        consume(in, end + 1 - in->bytes);
    }
}

static void read_message(int fd) {
    Socket *connection = &sockets[fd];
    if (connection->in.length < sizeof(Message)) return;
    Message m = *(Message *)connection->in.bytes;
    if (m.is_reply) {
        connection->state = IDLE;
        connection->deadline = 0;
        connection->in.length = 0;
        if (find_idle(connection->peer, IDLE_PER_PEER) >= 0) drop(fd);
        on_reply(&raft, &m);
    } else if (connection->in.length == sizeof m + m.count * sizeof(Entry)) {
        on_request(&raft, &m, (Entry *)(connection->in.bytes + sizeof m));
        connection->in.length = 0;
        push(&connection->out, &m, sizeof m);
        flush(fd);
    }
}

static void on_readable(int fd) {
    static char bytes[1 << 16];
    int count = read(fd, bytes, sizeof bytes);
    if (count <= 0) {
        if (count == 0 || errno != EAGAIN) drop(fd);
        return;
    }
    push(&sockets[fd].in, bytes, count);
    if (sockets[fd].state == CLIENT) read_commands(fd);
    else read_message(fd);
}

static void on_event(int fd, int events) {
    SocketState state = sockets[fd].state;
    if (state == CLIENT_LISTENER) adopt(accept4(fd, NULL, NULL, SOCK_NONBLOCK), CLIENT);
    else if (state == PEER_LISTENER) adopt(accept4(fd, NULL, NULL, SOCK_NONBLOCK), INBOUND);
    else if (events & ~POLLOUT) on_readable(fd);
    else if (state == DIALING) begin_call(fd);
    else flush(fd);
}

int main(void) {
    init_process();
    read_clock();
    on_start(&raft, own_index(), cluster_size());
    adopt(bind_socket(SOCK_STREAM, "CHAOS_PEER_PORT"), PEER_LISTENER);
    adopt(bind_socket(SOCK_STREAM, "CHAOS_PORT"), CLIENT_LISTENER);
    for (;;) {
        struct pollfd polled[MAX_SOCKETS];
        int count = 0;
        for (int fd = 0; fd <= highest_fd; fd++) {
            if (sockets[fd].deadline && sockets[fd].deadline <= now()) drop(fd);
            if (sockets[fd].state == FREE) continue;
            polled[count++] = (struct pollfd){fd, POLLIN | (sockets[fd].out.length ? POLLOUT : 0)};
        }
        poll(polled, count, max(0, (raft.deadline - now() + 999) / 1000));
        read_clock();
        for (int i = 0; i < count; i++) {
            if (polled[i].revents) on_event(polled[i].fd, polled[i].revents);
        }
        if (now() >= raft.deadline) on_timer(&raft);
    }
}
