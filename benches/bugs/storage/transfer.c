// An engine with a fixed primary and a read replica, which pulls the log over UDP and catches up before each read.
// A replica that is far behind copies the store in chunks. Writes continue meanwhile, so it then replays the log from
// where the copy began.
#include "storage.h"
#include <limits.h>
#include <poll.h>

enum { PRIMARY = 0, MAX_LAG = 50, BATCH = 16, PULL_EVERY_MS = 100, RPC_TIMEOUT_MS = 200 };

typedef enum { LOG, CHUNK } Rpc;

typedef struct {
    long id;
    Rpc type;
    int offset;   // In the log, or among the keys.
    int sequence; // The primary's.
    int count;
    Pair pairs[BATCH];
} Message;

static Store store;
static int log_fd, peer_fd, sequence;
static bool is_connected;

static void append(const Pair *pair) {
    write_records(log_fd, pair, 1, ++sequence);
    store_put(&store, pair);
}

static void serve_replica(void) {
    Message m;
    struct sockaddr from;
    if (recvfrom(peer_fd, &m, sizeof m, 0, &from, &(socklen_t){sizeof from}) != sizeof m) return;
    m.sequence = sequence;
    if (m.type == CHUNK) {
        int chunk = min(BATCH, 1 + store.count / 8); // Even a small store takes several chunks.
        m.count = min(chunk, store.count - m.offset);
        for (int i = 0; i < m.count; i++) m.pairs[i] = store.pairs[m.offset + i];
    } else {
        Record records[BATCH];
        lseek(log_fd, m.offset * sizeof(Record), SEEK_SET);
        m.count = read_all(log_fd, records, sizeof records) / sizeof(Record);
        for (int i = 0; i < m.count; i++) m.pairs[i] = records[i].pair;
    }
    sendto(peer_fd, &m, sizeof m, 0, &from, sizeof from);
}

static bool fetch(Rpc type, int offset, Message *reply) {
    Message request = {.id = random_below(LONG_MAX), .type = type, .offset = offset};
    struct sockaddr_in primary = node_address(PRIMARY, "CHAOS_PEER_PORT");
    sendto(peer_fd, &request, sizeof request, 0, (struct sockaddr *)&primary, sizeof primary);
    while (poll(&(struct pollfd){peer_fd, POLLIN}, 1, RPC_TIMEOUT_MS) > 0) {
        if (recv(peer_fd, reply, sizeof *reply, 0) == sizeof *reply && reply->id == request.id) return true;
    }
    return false;
}

static bool download(int fd, int start_sequence) {
    Message chunk;
    for (int offset = lseek(fd, 0, SEEK_END) / sizeof(Record); fetch(CHUNK, offset, &chunk); offset += chunk.count) {
        if (chunk.count == 0) return true;
        write_records(fd, chunk.pairs, chunk.count, start_sequence);
    }
    return bug("timeout-ends-transfer");
}

static bool transfer(int start_sequence) {
    int fd = open_log("snapshot.part");
    if (!bug("transfer-resumed")) REQUIRE(ftruncate(fd, 0) == 0);
    if (!download(fd, start_sequence)) {
        close(fd);
        return false;
    }
    publish(fd, "snapshot.part", "log");
    close(log_fd);
    log_fd = fd;
    lseek(fd, 0, SEEK_SET);
    store.count = 0;
    sequence = replay(fd, &store).sequence;
    return true;
}

static bool catch_up(void) {
    Message batch;
    while (fetch(LOG, sequence, &batch)) {
        if (batch.sequence - sequence > MAX_LAG) {
            if (!transfer(batch.sequence)) return false;
            continue;
        }
        for (int i = 0; i < batch.count; i++) append(&batch.pairs[i]);
        if (sequence == batch.sequence) return true;
    }
    return false;
}

static void pull(void) { is_connected = catch_up(); }

Background engine_start(void) {
    if (bug("partial-snapshot-loaded") && access("snapshot.part", F_OK) == 0)
        publish(open_log("snapshot.part"), "snapshot.part", "log");
    log_fd = open_log("log");
    sequence = recover_log(log_fd, &store).sequence;
    peer_fd = bind_socket(SOCK_DGRAM, "CHAOS_PEER_PORT");
    if (own_index() == PRIMARY) return (Background){serve_replica, peer_fd, -1};
    return (Background){pull, -1, PULL_EVERY_MS};
}

const char *engine_get(const Pair *command) {
    if (own_index() != PRIMARY) {
        if (is_connected) pull(); // Otherwise each waiting client would cost a timeout.
        if (!is_connected) return "not the leader";
    }
    return store_get(&store, command);
}

const char *engine_put(const Pair *pair) {
    if (own_index() != PRIMARY) return "not the leader";
    append(pair);
    REQUIRE(fsync(log_fd) == 0);
    return "OK";
}
