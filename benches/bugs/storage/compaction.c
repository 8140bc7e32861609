// An engine that compacts: it renames `log` to `log.old`, writes a snapshot, and removes `log.old`.
// Recovery finishes a compaction that was interrupted.
#include "storage.h"
#include <errno.h>

enum { COMPACT_EVERY = 32 };

static Store store;
static int log_fd, log_records;

// Returns whether the file exists.
static bool load(const char *name) {
    int fd = open(name, O_RDONLY);
    if (fd < 0 && errno == ENOENT) return false;
    replay(fd, &store);
    close(fd);
    return true;
}

static void remove_old_log(void) {
    REQUIRE(unlink("log.old") == 0 || errno == ENOENT);
    fsync_directory();
}

static void finish_compaction(void) {
    int fd = open_file("snapshot.new", O_WRONLY | O_CREAT | O_TRUNC);
    write_records(fd, store.pairs, store.count, 0);
    publish(fd, "snapshot.new", "snapshot");
    close(fd);
    remove_old_log();
}

static void compact(void) {
    publish(log_fd, "log", "log.old");
    close(log_fd);
    log_fd = open_log("log");
    log_records = 0;
    finish_compaction();
}

Background engine_start(void) {
    load("snapshot");
    bool was_compacting = load("log.old");
    log_fd = open_log("log");
    log_records = recover_log(log_fd, &store).records;
    if (!was_compacting || bug("old-log-overwritten")) return NO_BACKGROUND;
    if (bug("old-log-removed-first")) remove_old_log();
    if (bug("old-log-discarded")) remove_old_log();
    else finish_compaction();
    return NO_BACKGROUND;
}

const char *engine_get(const Pair *command) { return store_get(&store, command); }

const char *engine_put(const Pair *pair) {
    if (log_records >= COMPACT_EVERY) compact();
    write_records(log_fd, pair, 1, 0);
    REQUIRE(fsync(log_fd) == 0);
    log_records++;
    store_put(&store, pair);
    return "OK";
}
