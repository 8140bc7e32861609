// The key-value state machine, and its commands: `GET key` and `SET key value`.
#pragma once
#include <stdbool.h>

enum { MAX_KEYS = 1 << 16 };

// Both strings are padded with zeros. As a command, a pair without a value is a read.
typedef struct {
    char key[24], value[24];
} Pair;

// Keys stay in the order of their first write.
typedef struct {
    int count;
    Pair pairs[MAX_KEYS];
} Store;

bool parse_command(const char *line, Pair *command);
void store_put(Store *store, const Pair *pair);
// Returns the response for the client.
const char *store_get(const Store *store, const Pair *command);
