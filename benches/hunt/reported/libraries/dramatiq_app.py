"""The producer and the actor of a Dramatiq application."""

import dramatiq
from dramatiq.brokers.redis import RedisBroker

from benches.hunt.reported.libraries import jobs

dramatiq.set_broker(RedisBroker(url=jobs.BROKER))
save = dramatiq.actor(jobs.save)

if __name__ == "__main__":
    jobs.produce(save.send)
