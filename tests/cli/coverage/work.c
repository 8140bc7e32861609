#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

static volatile int sum;

static void *count(void *unused)
{
    for (int i = 0; i < 200; i++)
        sum += i; // runs
    return unused;
}

int main(int argc, char **argv)
{
    pthread_t thread;
    pthread_create(&thread, NULL, count, NULL);
    count(NULL);
    pthread_join(thread, NULL);
    if (argc > 5)
        puts("<script>"); // never
    if (fork() == 0) {
        raise(SIGKILL); // runs
        puts(argv[0]); // never
    }
    wait(NULL);
    printf("%d\n", sum); // runs
}
