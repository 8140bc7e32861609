"""Enqueues a DBOS workflow of two steps for each submission, and reports its status."""

import os

from dbos import DBOS, SetWorkflowID

from benches.hunt.reported.libraries.serve import serve

DATABASE = f"postgresql://postgres@{os.environ['CHAOS_DB_IPS']}:{os.environ['CHAOS_PORT']}/postgres"

DBOS(config={"name": "orders", "system_database_url": DATABASE, "enable_otlp": False})


def echo(value: str) -> str:
    return value


def process(value: str) -> None:
    step(step(value))


step = DBOS.step()(echo)
workflow = DBOS.workflow()(process)


def submit(queue: str, value: str) -> None:
    with SetWorkflowID(value):
        DBOS.enqueue_workflow(queue, workflow, value)


def confirm(queue: str, value: str) -> str | None:
    found = DBOS.get_workflow_status(value)
    return str(found.status) if found else None


DBOS.launch()
DBOS.register_queue("orders")
serve(submit, confirm)
