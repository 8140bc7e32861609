/* Fails if its threads take turns often, so the failure needs many preemptions. */
#include <pthread.h>
#include <stdatomic.h>

static atomic_long last, switches;

static void *work(void *own)
{
	for (int i = 0; i < 200000; i++)
		if (atomic_exchange(&last, (long)own) != (long)own)
			switches++;
	return own;
}

int main(void)
{
	pthread_t threads[2];

	for (long i = 0; i < 2; i++)
		pthread_create(&threads[i], NULL, work, (void *)i);
	for (int i = 0; i < 2; i++)
		pthread_join(threads[i], NULL);
	return switches > 24;
}
