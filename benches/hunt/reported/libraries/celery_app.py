"""The producer and the task of a Celery application."""

from celery import Celery

from benches.hunt.reported.libraries import jobs

app = Celery("jobs", broker=jobs.BROKER)
save = app.task(jobs.save)

if __name__ == "__main__":
    jobs.produce(save.delay)
