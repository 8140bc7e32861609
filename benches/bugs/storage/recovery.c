// An engine with one log. A record takes two writes, so even a kill can tear it. Recovery then rewrites the log.
#include "storage.h"
#include <stddef.h>

static Store store;
static int log_fd;

static void repair(void) {
    if (bug("torn-tail-kept")) return;
    if (bug("repair-in-place")) {
        REQUIRE(ftruncate(log_fd, 0) == 0);
        write_records(log_fd, store.pairs, store.count, 0);
        return;
    }
    close(log_fd);
    log_fd = open_file("log.new", O_WRONLY | O_CREAT | (bug("repair-file-exists") ? O_EXCL : O_TRUNC));
    write_records(log_fd, store.pairs, store.count, 0);
    publish(log_fd, "log.new", "log");
}

Background engine_start(void) {
    log_fd = open_log("log");
    if (replay(log_fd, &store).is_torn) repair();
    // After a kill the last record may be only in the page cache, and clients are about to read it.
    if (!bug("replay-not-flushed")) REQUIRE(fsync(log_fd) == 0);
    return NO_BACKGROUND;
}

const char *engine_get(const Pair *command) { return store_get(&store, command); }

const char *engine_put(const Pair *pair) {
    Record record = make_record(pair, 0);
    write_all(log_fd, &record, offsetof(Record, pair));
    write_all(log_fd, &record.pair, sizeof record.pair);
    REQUIRE(fsync(log_fd) == 0);
    store_put(&store, pair);
    return "OK";
}
