// The event loop. A client must wait for each response before it sends its next command.
#include "storage.h"
#include <poll.h>
#include <stdio.h>

enum { LISTENER, BACKGROUND, FIRST_CLIENT, MAX_SOCKETS = 1000 };

typedef struct {
    int length;
    char text[128];
} Line;

static const char *execute(const char *line) {
    Pair command;
    if (!parse_command(line, &command)) return "ERR bad command";
    return command.value[0] ? engine_put(&command) : engine_get(&command);
}

// Returns whether the connection stays open.
static bool serve(int fd, Line *line) {
    int count = read(fd, line->text + line->length, sizeof line->text - line->length);
    if (count <= 0) return false;
    line->length += count;
    if (line->text[line->length - 1] != '\n') return true;
    line->text[line->length - 1] = 0;
    line->length = 0;
    char response[64];
    int length = snprintf(response, sizeof response, "%s\n", execute(line->text));
    return send(fd, response, length, MSG_NOSIGNAL) == length;
}

int main(void) {
    static struct pollfd polled[MAX_SOCKETS];
    static Line lines[MAX_SOCKETS];
    init_process();
    Background background = engine_start();
    polled[LISTENER] = (struct pollfd){bind_socket(SOCK_STREAM, "CHAOS_PORT"), POLLIN};
    polled[BACKGROUND] = (struct pollfd){background.fd, POLLIN};
    int count = FIRST_CLIENT;
    for (;;) {
        if (poll(polled, count, background.timeout_ms) < 0) continue;
        if (background.run) background.run();
        for (int i = count - 1; i >= FIRST_CLIENT; i--) {
            if (!polled[i].revents || serve(polled[i].fd, &lines[i])) continue;
            close(polled[i].fd);
            polled[i] = polled[--count];
            lines[i] = lines[count];
        }
        int client;
        while (polled[LISTENER].revents && (client = accept(polled[LISTENER].fd, NULL, NULL)) >= 0) {
            if (count == MAX_SOCKETS) {
                close(client);
                continue;
            }
            lines[count].length = 0;
            polled[count++] = (struct pollfd){client, POLLIN};
        }
    }
}
