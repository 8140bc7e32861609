// The two files of a node. Each change is durable when its function returns.
#include "raft.h"
#include <fcntl.h>
#include <unistd.h>

static const char *const NAMES[] = {[STATE_FILE] = "state", [LOG_FILE] = "log"};
static int descriptors[2];

// This also opens the file, so it comes first.
int file_read(File file, void *data, int bytes) {
    descriptors[file] = open_file(NAMES[file], O_RDWR | O_CREAT);
    return read_all(descriptors[file], data, bytes);
}

void file_replace(File file, void *data, int bytes) {
    close(descriptors[file]);
    descriptors[file] = open_file("new", O_WRONLY | O_CREAT | O_TRUNC);
    write_all(descriptors[file], data, bytes);
    publish(descriptors[file], "new", NAMES[file]);
}

void file_append(File file, void *data, int bytes) {
    write_all(descriptors[file], data, bytes);
    REQUIRE(fsync(descriptors[file]) == 0);
}
