// The durable log and its snapshot.
#include "raft.h"
#include <stddef.h>

Entry *entry_at(Raft *r, int index) { return &r->log.items[r->log.keys + index - r->log.index - 1]; }

int term_at(Raft *r, int index) {
    REQUIRE(index >= r->log.index && index <= r->last);
    return index == r->log.index ? r->log.term : entry_at(r, index)->term;
}

void save_log(Raft *r) { file_replace(LOG_FILE, &r->log, (char *)entry_at(r, r->last + 1) - (char *)&r->log); }

void load_log(Raft *r) {
    int bytes = file_read(LOG_FILE, &r->log, sizeof r->log);
    int items = bytes ? (bytes - offsetof(Log, items)) / sizeof(Entry) : 0;
    r->last = r->log.index + items - r->log.keys;
    restore(r, r->log.index, r->log.items, r->log.keys);
    save_log(r); // Drops a partial entry.
    if (bug("restart-applies-log")) {
        r->commit = r->last;
        apply(r);
    }
}

void append(Raft *r, Entry *entries, int count) {
    REQUIRE(r->last + count - r->log.index <= MAX_ENTRIES);
    memcpy(entry_at(r, r->last + 1), entries, count * sizeof(Entry));
    r->last += count;
    file_append(LOG_FILE, entries, count * sizeof(Entry));
}

void truncate_after(Raft *r, int index) {
    r->last = index;
    if (bug("disk-not-truncated")) return;
    save_log(r);
}

// Resets the store to a snapshot.
void restore(Raft *r, int index, Entry *pairs, int count) {
    for (int i = 0; i < count; i++) r->store.pairs[i] = pairs[i].pair;
    r->store.count = count;
    r->commit = r->applied = index;
}

// Replaces the applied entries, the last of which has this term, by a snapshot of the store.
void compact(Raft *r, int term) {
    int kept = r->last - r->applied;
    if (kept > 0) memmove(&r->log.items[r->store.count], entry_at(r, r->applied + 1), kept * sizeof(Entry));
    for (int i = 0; i < r->store.count; i++) r->log.items[i] = (Entry){.pair = r->store.pairs[i]};
    r->log.index = r->applied;
    r->log.term = term;
    r->log.keys = r->store.count;
    save_log(r);
}

void apply(Raft *r) {
    while (r->applied < min(r->commit, r->last)) {
        Entry *entry = entry_at(r, ++r->applied);
        if (entry->pair.key[0]) store_put(&r->store, &entry->pair);
        finish_writes(r, r->applied);
    }
    if (r->applied - r->log.index >= SNAPSHOT_EVERY) compact(r, term_at(r, r->applied));
}
