// Files of records with checksums.
#include "storage.h"

enum { BUFFERED = 64 };

// FNV-1a.
static unsigned checksum(const Record *record) {
    const unsigned char *bytes = (const unsigned char *)record;
    unsigned hash = 2166136261;
    for (size_t i = sizeof record->checksum; i < sizeof *record; i++) hash = (hash ^ bytes[i]) * 16777619;
    return hash;
}

Record make_record(const Pair *pair, int sequence) {
    Record record = {.sequence = sequence, .pair = *pair};
    record.checksum = checksum(&record);
    return record;
}

void write_records(int fd, const Pair *pairs, int count, int sequence) {
    for (int start = 0; start < count; start += BUFFERED) {
        Record records[BUFFERED];
        int length = min(BUFFERED, count - start);
        for (int i = 0; i < length; i++) records[i] = make_record(&pairs[start + i], sequence);
        write_all(fd, records, length * sizeof(Record));
    }
}

Replay replay(int fd, Store *store) {
    Replay result = {0};
    Record records[BUFFERED];
    size_t bytes;
    while (!result.is_torn && (bytes = read_all(fd, records, sizeof records))) {
        for (Record *record = records; bytes >= sizeof *record && record->checksum == checksum(record); record++) {
            store_put(store, &record->pair);
            result.records++;
            result.sequence = record->sequence;
            bytes -= sizeof *record;
        }
        result.is_torn = bytes > 0;
    }
    return result;
}

Replay recover_log(int fd, Store *store) {
    Replay result = replay(fd, store);
    if (result.is_torn) REQUIRE(ftruncate(fd, result.records * sizeof(Record)) == 0);
    REQUIRE(fsync(fd) == 0);
    return result;
}

int open_log(const char *name) {
    int fd = open_file(name, O_RDWR | O_CREAT | O_APPEND);
    fsync_directory();
    return fd;
}
