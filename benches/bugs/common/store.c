#include "store.h"
#include "os.h"
#include <stdio.h>
#include <string.h>

bool parse_command(const char *line, Pair *command) {
    char excess;
    *command = (Pair){0};
    return sscanf(line, "SET %23s%*[ ]%23s %c", command->key, command->value, &excess) == 2 ||
           sscanf(line, "GET %23s %c", command->key, &excess) == 1;
}

static int position(const Store *store, const Pair *pair) {
    int i = store->count - 1;
    while (i >= 0 && memcmp(store->pairs[i].key, pair->key, sizeof pair->key)) i--;
    return i;
}

void store_put(Store *store, const Pair *pair) {
    int i = position(store, pair);
    if (i < 0) i = store->count++;
    REQUIRE(i < MAX_KEYS);
    store->pairs[i] = *pair;
}

const char *store_get(const Store *store, const Pair *command) {
    int i = position(store, command);
    return i < 0 ? "no such key" : store->pairs[i].value;
}
