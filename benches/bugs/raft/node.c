// Checks the term of each event, and dispatches it.
#include "raft.h"

// Expects a zeroed node.
void on_start(Raft *r, int id, int size) {
    REQUIRE(size >= 2 && size <= MAX_NODES);
    r->id = id;
    r->size = size;
    load_state(r);
    load_log(r);
    reset_timer(r);
}

void on_timer(Raft *r) {
    if (r->role == LEADER) broadcast(r);
    else become_candidate(r);
}

// Turns the request into its reply.
void on_request(Raft *r, Message *m, Entry *entries) {
    if (m->term > r->term) become_follower(r, m->term);
    if (bug("term-regresses") && m->type == APPEND && r->role == FOLLOWER && m->term >= term_at(r, r->last))
        become_follower(r, m->term);
    if (m->term == r->term && m->type == VOTE) {
        m->ok = on_vote(r, m);
    } else if (m->term == r->term) {
        become_follower(r, m->term);
        reset_timer(r);
        if (bug("vote-forgotten")) r->vote = NOBODY;
        m->ok = m->type == APPEND ? on_append(r, m, entries) : on_snapshot(r, m, entries);
    }
    m->is_reply = true;
    m->request_term = m->term;
    m->term = r->term;
    m->from = r->id;
}

void on_reply(Raft *r, Message *m) {
    if (m->term > r->term) {
        become_follower(r, m->term);
        return;
    }
    bool is_stale = m->request_term != r->term;
    if (bug("stale-vote") && m->type == VOTE) is_stale = false;
    if (is_stale) return;
    if (m->type == VOTE && r->role == CANDIDATE) on_vote_reply(r, m);
    if (m->type != VOTE && r->role == LEADER) on_replication_reply(r, m);
}
