"""Runs each write as a job of APScheduler's background thread, beside a periodic job. The job store is in Redis."""

import collections
import logging
import os
from collections.abc import Iterable, Mapping, MutableMapping

from benches.hunt.reported.libraries.jobs import produce, save

# These versions of APScheduler import aliases that Python 3.10 has removed.
vars(collections).update(Iterable=Iterable, Mapping=Mapping, MutableMapping=MutableMapping)

from apscheduler.jobstores.redis import RedisJobStore  # noqa: E402
from apscheduler.schedulers.background import BackgroundScheduler  # noqa: E402

logging.basicConfig()
store = RedisJobStore(host=os.environ["CHAOS_DB_IPS"], port=int(os.environ["CHAOS_PORT"]))
scheduler = BackgroundScheduler(jobstores={"default": store}, timezone="UTC")
scheduler.start()
scheduler.add_job("time:time", "interval", seconds=1, id="tick", replace_existing=True)
produce(lambda name, value: scheduler.add_job(save, args=[name, value]))
