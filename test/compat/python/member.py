"""A member of a group with confluent-kafka, as runner/members.go tells it."""

import os
import sys
import threading

from confluent_kafka import Consumer, KafkaError, KafkaException

env = os.environ
conf = {"bootstrap.servers": env["BOOTSTRAP"], "group.id": env["GROUP"], "group.protocol": env["PROTOCOL"],
        "auto.offset.reset": "earliest", "enable.auto.commit": False, "topic.metadata.refresh.interval.ms": 1000}
if env["INSTANCE"]:
    conf["group.instance.id"] = env["INSTANCE"]
if env["PROTOCOL"] == "classic":
    conf |= {"heartbeat.interval.ms": 500, "session.timeout.ms": 10000,
             "partition.assignment.strategy": env["ASSIGNOR"]}

stop, refused = threading.Event(), False


def commit(c):
    """Says whether it worked. One at a time: librdkafka sends a commit again as it was, also after a later one."""
    try:
        errors = [p.error for p in c.commit(asynchronous=False)]
    except KafkaException as e:
        errors = [e.args[0]]
    errors = [e for e in errors if e is not None and e.code() != KafkaError._NO_OFFSET]
    if errors:
        print("commit:", errors, file=sys.stderr)
    return not errors


threading.Thread(target=lambda: (sys.stdin.readline(), stop.set()), daemon=True).start()
c, had = Consumer(conf), ""
c.subscribe([env["IN"]])
while not stop.is_set():
    records = [m for m in c.consume(500, 0.1) if m.error() is None]
    for m in records:
        print("READ", m.value().decode(), flush=True)
    if records or refused:
        refused = not commit(c)
    has = " ".join(sorted(f"{p.topic}-{p.partition}" for p in c.assignment()))
    if has != had:
        print(f"HAS {has}".strip(), flush=True)
    had = has
c.close()
