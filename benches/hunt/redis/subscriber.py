"""Serves the keys of Redis by HTTP. A request succeeds when the app's own subscription has received a message about it."""

import os
import queue
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer

import redis

ADDRESS = os.environ["CHAOS_DB_IPS"], int(os.environ["CHAOS_PORT"])
commands = redis.Redis(*ADDRESS, socket_timeout=0.3)
messages: queue.Queue[bytes] = queue.Queue()


def listen() -> None:
    """Uses the driver's default settings, and subscribes again after any error."""
    while True:
        try:
            subscription = redis.Redis(*ADDRESS).pubsub(ignore_subscribe_messages=True)
            subscription.subscribe("requests")
            for message in subscription.listen():
                messages.put(message["data"])
        except redis.RedisError as error:
            print("subscription:", error)
            time.sleep(0.1)


def notify() -> None:
    token = os.urandom(8)
    if not commands.publish("requests", token):
        print("Redis has no subscriber")
    while messages.get(timeout=0.2) != token:
        pass


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        key, _, value = self.path[1:].partition("/")
        try:
            if value:
                commands.set(key, value)
            body = commands.get(key)
            notify()
            status = 200 if body else 404
        except (redis.RedisError, queue.Empty):
            status, body = 503, None
        self.send_response(status)
        self.end_headers()
        self.wfile.write(body or b"")


threading.Thread(target=listen, daemon=True).start()
HTTPServer(("", ADDRESS[1]), Handler).serve_forever()
