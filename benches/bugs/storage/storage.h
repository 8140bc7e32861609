// A storage server consists of server.c, records.c and one engine.
#pragma once
#include "../common/bug.h"
#include "../common/os.h"
#include "../common/store.h"
#include <fcntl.h>
#include <unistd.h>

typedef struct {
    unsigned checksum;
    int sequence; // The number of writes up to this one, for engines that count them.
    Pair pair;
} Record;

typedef struct {
    int records;
    int sequence; // Of the last record.
    bool is_torn;
} Replay;

// An engine's background work. `run` is called after each wakeup, which a readable `fd` and the timeout also cause.
typedef struct {
    void (*run)(void);
    int fd, timeout_ms; // -1 for none.
} Background;

#define NO_BACKGROUND ((Background){NULL, -1, -1})

// The engine.
Background engine_start(void);
const char *engine_get(const Pair *command);
const char *engine_put(const Pair *pair);

// records.c
Record make_record(const Pair *pair, int sequence);
void write_records(int fd, const Pair *pairs, int count, int sequence);
// Applies the records before the first invalid one.
Replay replay(int fd, Store *store);
// Replays a log, removes its torn tail, and makes the rest durable.
Replay recover_log(int fd, Store *store);
int open_log(const char *name);
