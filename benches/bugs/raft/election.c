// Terms, votes and roles.
#include "raft.h"

typedef struct {
    int term, vote;
} HardState;

static void save_state(Raft *r) {
    if (bug("term-not-saved")) return;
    if (bug("candidacy-not-saved") && r->role == CANDIDATE) return;
    file_replace(STATE_FILE, &(HardState){r->term, r->vote}, sizeof(HardState));
}

void load_state(Raft *r) {
    HardState state = {0, NOBODY};
    file_read(STATE_FILE, &state, sizeof state);
    r->term = state.term;
    r->vote = state.vote;
}

void reset_timer(Raft *r) { r->deadline = now() + ELECTION_US + random_below(ELECTION_US); }

void become_follower(Raft *r, int term) {
    if (r->role == LEADER) {
        reset_timer(r);
        redirect_waiters(r);
    }
    r->role = FOLLOWER;
    if (term == r->term) return;
    r->term = term;
    r->vote = NOBODY;
    save_state(r);
}

void become_candidate(Raft *r) {
    reset_timer(r);
    r->role = CANDIDATE;
    r->term++;
    r->vote = r->id;
    r->voters = 1u << r->id;
    save_state(r);
    Message m = {.type = VOTE, .from = r->id, .term = r->term, .index = r->last, .log_term = term_at(r, r->last)};
    EACH_PEER(r, peer) call(r, peer, &m, NULL);
}

static void become_leader(Raft *r) {
    announce_leader(r);
    r->role = LEADER;
    EACH_PEER(r, peer) {
        r->next[peer] = r->last + 1;
        r->match[peer] = 0;
    }
    broadcast(r);
}

bool on_vote(Raft *r, Message *m) {
    int last_term = term_at(r, r->last);
    if (bug("empty-log-term-zero") && r->last == r->log.index) last_term = 0;
    bool is_up_to_date = m->log_term > last_term || (m->log_term == last_term && m->index >= r->last);
    if (bug("longer-log-wins") && m->index >= r->last) is_up_to_date = true;
    if (bug("vote-ignores-log")) is_up_to_date = true;
    if (!is_up_to_date || (r->vote != NOBODY && r->vote != m->from)) return false;
    r->vote = m->from;
    save_state(r);
    reset_timer(r);
    return true;
}

void on_vote_reply(Raft *r, Message *m) {
    if (m->ok) r->voters |= 1u << m->from;
    if (__builtin_popcount(r->voters) > r->size / 2) become_leader(r);
}
