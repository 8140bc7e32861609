// Commands, from their arrival to their response. Loops run backwards, because a removal moves the last waiter.
#include "raft.h"

static void remove_waiter(Raft *r, int i) { r->waiters[i] = r->waiters[--r->waiting]; }

static void finish(Raft *r, int i, const char *line) {
    respond(r->waiters[i].client, line);
    remove_waiter(r, i);
}

void on_command(Raft *r, int client, Pair command) {
    if (r->role != LEADER || r->waiting == MAX_WAITERS) {
        respond(client, r->role == LEADER ? "ERR busy" : "not the leader");
        return;
    }
    Waiter waiter = {.client = client, .round = ++r->round, .entry = {r->term, command}};
    if (command.value[0]) {
        append(r, &waiter.entry, 1);
        waiter.index = r->last;
    } else if (term_at(r, r->last) != r->term && !bug("read-before-commit")) {
        append(r, &(Entry){.term = r->term}, 1);
    }
    r->waiters[r->waiting++] = waiter;
    broadcast(r);
    serve_reads(r);
}

void on_hangup(Raft *r, int client) {
    for (int i = r->waiting; i--;) {
        if (r->waiters[i].client == client) remove_waiter(r, i);
    }
}

void finish_writes(Raft *r, int index) {
    for (int i = r->waiting; i--;) {
        if (r->waiters[i].index != index) continue;
        finish(r, i, r->waiters[i].entry.term == term_at(r, index) ? "OK" : "ERR lost leadership");
    }
}

// ReadIndex: a read needs a commit in this term, and a round of heartbeats that began after it.
void serve_reads(Raft *r) {
    bool is_current = term_at(r, min(r->commit, r->last)) == r->term;
    if (bug("read-before-commit")) is_current = true;
    for (int i = r->waiting; i--;) {
        if (r->waiters[i].index) continue;
        bool still_leads = majority_has(r, r->confirmed, r->waiters[i].round);
        if (bug("local-read")) still_leads = true;
        if (is_current && still_leads) finish(r, i, store_get(&r->store, &r->waiters[i].entry.pair));
    }
}

// Writes keep waiting, because the next leader may commit them.
void redirect_waiters(Raft *r) {
    for (int i = r->waiting; i--;) {
        if (r->waiters[i].index == 0 || bug("waiter-redirected")) finish(r, i, "not the leader");
    }
}
