// The leader's side of replication.
#include "raft.h"

bool majority_has(Raft *r, const int *progress, int least) {
    int count = 1;
    EACH_PEER(r, peer) count += progress[peer] >= least;
    return count > r->size / 2;
}

static void replicate(Raft *r, int peer) {
    Message m = {.from = r->id, .term = r->term, .commit = r->commit, .round = r->round};
    m.index = max(r->next[peer] - 1, r->log.index);
    m.log_term = term_at(r, m.index);
    if (r->next[peer] <= r->log.index) {
        m.type = SNAPSHOT;
        m.count = r->log.keys;
        if (bug("snapshot-wrong-term") && r->last > m.index) m.log_term = term_at(r, m.index + 1);
        call(r, peer, &m, r->log.items);
    } else {
        m.type = APPEND;
        m.count = min(BATCH, r->last - m.index);
        call(r, peer, &m, entry_at(r, m.index + 1));
    }
}

void broadcast(Raft *r) {
    r->deadline = now() + HEARTBEAT_US;
    EACH_PEER(r, peer) replicate(r, peer);
}

static void advance_commit(Raft *r) {
    for (int index = r->last; index > r->commit; index--) {
        bool may_count = term_at(r, index) == r->term;
        if (bug("figure-8")) may_count = true;
        if (may_count && majority_has(r, r->match, index)) r->commit = index;
    }
    apply(r);
}

void on_replication_reply(Raft *r, Message *m) {
    int peer = m->from;
    r->confirmed[peer] = max(r->confirmed[peer], m->round);
    if (bug("read-old-round")) r->confirmed[peer] = r->round;
    if (m->ok) {
        int end = m->type == APPEND ? m->index + m->count : m->index;
        bool was_limited = m->type == SNAPSHOT || m->count == BATCH;
        bool has_more = was_limited && end >= r->next[peer] && end < r->last;
        if (bug("match-from-log-end") && !was_limited) end = r->last;
        r->match[peer] = max(r->match[peer], end);
        r->next[peer] = max(r->next[peer], end + 1);
        advance_commit(r);
        if (has_more) replicate(r, peer);
    } else if (m->hint && m->index == r->next[peer] - 1) {
        r->next[peer] = m->hint;
        replicate(r, peer);
    }
    serve_reads(r);
}
