/* Programs with threads. The argument chooses one. */
#define _GNU_SOURCE
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static pthread_mutex_t locks[2] = { PTHREAD_MUTEX_INITIALIZER, PTHREAD_MUTEX_INITIALIZER };
static volatile int count;
static atomic_int stop;

static void *racy(void *own)
{
	count = count + 1; /* lost update */
	return own;
}

/* Its child inherits the breakpoints. */
static void *locked(void *own)
{
	int status = 1;

	pthread_mutex_lock(locks);
	if (!fork())
		_exit(racy(own) != own);
	wait(&status);
	if (!status)
		racy(own);
	pthread_mutex_unlock(locks);
	return own;
}

static void *deadlock(void *own)
{
	pthread_mutex_lock(&locks[!own]);
	pthread_mutex_lock(&locks[!!own]); /* second lock */
	racy(own);
	pthread_mutex_unlock(&locks[0]);
	pthread_mutex_unlock(&locks[1]);
	return own;
}

static void *busy(void *own)
{
	while (!stop)
		own = (char *)own + 1;
	return locked(own);
}

int main(int size, char **words)
{
	const char *name = words[size - 1];
	void *(*work)(void *) = !strcmp(name, "racy") ? racy : !strcmp(name, "locked") ? locked : !strcmp(name, "busy") ? busy : deadlock;
	pthread_t threads[2];

	for (long i = 0; i < 2; i++)
		pthread_create(&threads[i], NULL, work, (void *)i);
	usleep(5000);
	stop = 1;
	for (int i = 0; i < 2; i++)
		pthread_join(threads[i], NULL);
	return count != 2;
}
