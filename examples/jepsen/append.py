"""Runs list-append transactions in SQL."""

import json
import sys
from functools import cache

import psycopg2

APPEND = "insert into lists values (%s, %s) on conflict (key) do update set items = lists.items || excluded.items"
connect = cache(psycopg2.connect)

for request in map(json.loads, sys.stdin):
    response = {"ok": request["value"]}
    try:
        with connect(f"postgres://postgres@{request['address']}") as connection, connection.cursor() as cursor:
            for step in request["value"]:
                if step[0] == "append":
                    cursor.execute(APPEND, (step[1], [step[2]]))
                else:
                    cursor.execute("select unnest(items) from lists where key = %s", (step[1],))
                    step[2] = [item for (item,) in cursor]
    except psycopg2.extensions.TransactionRollbackError as error:
        response = {"fail": error.diag.message_primary}
    except psycopg2.Error as error:
        response = {"info": str(error)}
        connect.cache_clear()
    print(json.dumps({"id": request["id"], **response}), flush=True)
