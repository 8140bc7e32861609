// Raft with snapshots and ReadIndex, for a fixed cluster of at least two nodes. Only server.c and files.c do I/O.
// The log has no checksums, so it tolerates kills, but not torn sectors.
#pragma once
#include "../common/bug.h"
#include "../common/os.h"
#include "../common/store.h"

enum { MAX_NODES = 7, MAX_ENTRIES = 1 << 16, MAX_WAITERS = 1024, BATCH = 16, SNAPSHOT_EVERY = 64 };
enum { HEARTBEAT_US = 50000, ELECTION_US = 150000 };
enum { NOBODY = -1 };

typedef enum { FOLLOWER, CANDIDATE, LEADER } Role;
typedef enum { VOTE, APPEND, SNAPSHOT } Rpc;
typedef enum { STATE_FILE, LOG_FILE } File;

typedef struct {
    int term;
    Pair pair; // A no-op has no key.
} Entry;

// A reply repeats the fields of its request, which the caller of an RPC would still know.
typedef struct {
    Rpc type;
    int from, term;
    int index, log_term; // The candidate's last entry, the entry before the batch, or the snapshot's last entry.
    int commit, round;
    int count; // So many entries follow a request.
    bool is_reply, ok;
    int request_term;
    int hint; // After a rejection, the next index to try.
} Message;

// A client that waits for its response.
typedef struct {
    int client;
    int index; // 0 for a read.
    int round;
    Entry entry;
} Waiter;

// This is also the layout of the log file.
typedef struct {
    int index, term, keys;               // Of the snapshot.
    Entry items[MAX_KEYS + MAX_ENTRIES]; // The snapshot's pairs, then the entries.
} Log;

typedef struct {
    int id, size;
    Role role;
    int term, vote;
    unsigned voters; // A bit for each node.
    long deadline;   // Of the next heartbeat or election.
    int last, commit, applied;
    int next[MAX_NODES], match[MAX_NODES];
    int round, confirmed[MAX_NODES]; // Each command starts a round of heartbeats, which peers confirm.
    int waiting;
    Waiter waiters[MAX_WAITERS];
    Store store;
    Log log;
} Raft;

#define EACH_PEER(r, peer) for (int peer = 0; peer < (r)->size; peer++) if (peer != (r)->id)

// node.c
void on_start(Raft *r, int id, int size);
void on_timer(Raft *r);
void on_request(Raft *r, Message *m, Entry *entries);
void on_reply(Raft *r, Message *m);

// election.c
void load_state(Raft *r);
void reset_timer(Raft *r);
void become_follower(Raft *r, int term);
void become_candidate(Raft *r);
bool on_vote(Raft *r, Message *m);
void on_vote_reply(Raft *r, Message *m);

// leader.c
bool majority_has(Raft *r, const int *progress, int least);
void broadcast(Raft *r);
void on_replication_reply(Raft *r, Message *m);

// follower.c
bool on_append(Raft *r, Message *m, Entry *entries);
bool on_snapshot(Raft *r, Message *m, Entry *pairs);

// log.c
Entry *entry_at(Raft *r, int index);
int term_at(Raft *r, int index);
void load_log(Raft *r);
void save_log(Raft *r);
void append(Raft *r, Entry *entries, int count);
void truncate_after(Raft *r, int index);
void restore(Raft *r, int index, Entry *pairs, int count);
void compact(Raft *r, int term);
void apply(Raft *r);

// clients.c
void on_command(Raft *r, int client, Pair command);
void on_hangup(Raft *r, int client);
void finish_writes(Raft *r, int index);
void serve_reads(Raft *r);
void redirect_waiters(Raft *r);

// server.c
long now(void);
void call(Raft *r, int peer, Message *m, Entry *entries);
void respond(int client, const char *line);
void announce_leader(Raft *r);

// files.c
void file_replace(File file, void *data, int bytes);
void file_append(File file, void *data, int bytes);
int file_read(File file, void *data, int bytes);
