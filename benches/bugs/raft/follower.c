// The follower's side of replication.
#include "raft.h"

// Entries below the snapshot are committed, so they match those of any leader.
static bool log_matches(Raft *r, int index, int term) {
    return index < r->log.index || (index <= r->last && term_at(r, index) == term);
}

// The leader goes back to the end of this log, or by one whole term.
static int retry_index(Raft *r, int rejected) {
    if (rejected > r->last) return r->last + 1;
    int index = rejected;
    while (index - 1 > r->log.index && term_at(r, index - 1) == term_at(r, rejected)) index--;
    return index;
}

bool on_append(Raft *r, Message *m, Entry *entries) {
    bool matches = log_matches(r, m->index, m->log_term);
    if (bug("heartbeat-skips-check") && m->count == 0 && m->index <= r->last) matches = true;
    if (bug("append-past-end") && m->count > 0 && m->index > r->last) matches = true;
    if (bug("append-below-snapshot") && m->index < r->log.index) truncate_after(r, r->log.index);
    if (!matches) {
        m->hint = retry_index(r, m->index);
        return false;
    }

    int end = m->index + m->count;
    int overlap_end = min(end, r->last);
    int agreed = max(m->index, r->log.index);
    while (agreed < overlap_end && term_at(r, agreed + 1) == entries[agreed - m->index].term) agreed++;
    if (bug("conflict-keeps-tail") && agreed < overlap_end) {
        for (; agreed < overlap_end; agreed++) *entry_at(r, agreed + 1) = entries[agreed - m->index];
        save_log(r);
    }
    if (agreed < overlap_end) truncate_after(r, agreed);
    if (agreed < end) append(r, &entries[agreed - m->index], end - agreed);
    if (bug("late-append-truncates") && m->count > 0 && end >= r->log.index && end < r->last) truncate_after(r, end);

    if (bug("commit-past-match")) end = r->last;
    r->commit = max(r->commit, min(m->commit, end));
    apply(r);
    return true;
}

bool on_snapshot(Raft *r, Message *m, Entry *pairs) {
    if (bug("snapshot-drops-tail") && m->index >= r->log.index && m->index < r->last) truncate_after(r, m->index);
    if (m->index <= r->commit) return true;
    if (!log_matches(r, m->index, m->log_term)) r->last = m->index;
    restore(r, m->index, pairs, m->count);
    compact(r, m->log_term);
    return true;
}
