"""Three tests that are flaky on purpose: chaos test -n 40 -- pytest"""

import os
import threading
import time


def test_race(tmp_path):
    """Two threads withdraw without a lock, and write to a journal in between."""
    balance = [10]

    def withdraw(delay):
        time.sleep(delay)
        for _ in range(5):
            before = balance[0]
            (tmp_path / "journal").write_text("withdrawal")
            balance[0] = before - 1

    threads = [threading.Thread(target=withdraw, args=[delay]) for delay in (0, 0.002)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert balance == [0]


def test_timeout():
    """The deadline leaves little room for a thread that is not scheduled."""
    began = time.monotonic()
    for _ in range(10):
        time.sleep(0.01)
        os.listdir()
    assert time.monotonic() - began < 0.102


def test_map_order():
    """The order of a set of strings depends on a random seed."""
    assert list({"primary", "replica"})[0] == "primary"
