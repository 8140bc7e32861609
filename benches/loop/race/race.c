// Two threads take a ticket each. Without the lock, a context switch between two instructions gives both the same.

#include <pthread.h>
#include <stdio.h>

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static volatile int next_ticket;
static const int uses_lock = 0;

static void *take(void *ticket) {
    if (uses_lock) pthread_mutex_lock(&mutex);
    *(int *)ticket = next_ticket++;
    if (uses_lock) pthread_mutex_unlock(&mutex);
    return NULL;
}

int main(void) {
    pthread_t threads[2];
    int tickets[2];
    for (int i = 0; i < 2; i++) pthread_create(&threads[i], NULL, take, &tickets[i]);
    for (int i = 0; i < 2; i++) pthread_join(threads[i], NULL);
    printf("tickets %d and %d\n", tickets[0], tickets[1]);
    return tickets[0] == tickets[1];
}
