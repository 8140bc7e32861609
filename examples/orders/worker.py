"""Charges new orders. It commits its claim first, so an order stays `charging` for ever if the worker dies.

With the argument `fixed`, the claim and the result are one transaction.
"""

import sys
import time
from contextlib import closing

import psycopg2

CLAIM = """update orders set status = 'charging'
where id = (select id from orders where status = 'new' order by id limit 1 for update skip locked) returning id"""


def work() -> None:
    with closing(psycopg2.connect(host="db", user="postgres", connect_timeout=2)) as database, database.cursor() as cursor:
        # A worker that is cut off must not keep its claim.
        cursor.execute("set idle_in_transaction_session_timeout = '2s'")
        while True:
            cursor.execute(CLAIM)
            order = cursor.fetchone()
            if sys.argv[1:] != ["fixed"] or not order:
                database.commit()
            time.sleep(0.12)  # The payment provider takes its time.
            if order:
                cursor.execute("update orders set status = 'paid' where id = %s", order)
                database.commit()


while True:
    try:
        work()
    except psycopg2.Error:
        time.sleep(0.5)
