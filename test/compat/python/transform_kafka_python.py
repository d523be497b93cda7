"""Consume, transform, produce with kafka-python, as runner/transform.go tells it."""

import os
import sys

from kafka import KafkaConsumer, KafkaProducer
from kafka.errors import InvalidProducerEpochError, ProducerFencedError
from kafka.structs import OffsetAndMetadata

BOOTSTRAP, IN, OUT = os.environ["BOOTSTRAP"], os.environ["IN"], os.environ["OUT"]


def ask(text):
    print(text, flush=True)
    return sys.stdin.readline().strip() or "quit"


def consumer(topic, group, **kw):
    return KafkaConsumer(topic, bootstrap_servers=BOOTSTRAP, group_id=group, isolation_level="read_committed",
                         auto_offset_reset="earliest", enable_auto_commit=False, session_timeout_ms=6000,
                         heartbeat_interval_ms=500, **kw)


def transform(p, c, records):
    p.begin_transaction()
    for tp, batch in records.items():
        for r in batch:
            p.send(OUT, partition=tp.partition, key=r.key, value=r.value + b"!")
    p.flush()
    p.send_offsets_to_transaction({tp: OffsetAndMetadata(b[-1].offset + 1, "", -1) for tp, b in records.items()},
                                  c.group_metadata())
    if ask(f"OPEN {sum(map(len, records.values()))}") == "commit":
        p.commit_transaction()
        print("COMMITTED", flush=True)
        return
    p.abort_transaction()
    for tp, batch in records.items():
        c.seek(tp, batch[0].offset)
    print("ABORTED", flush=True)


def run():
    p = KafkaProducer(bootstrap_servers=BOOTSTRAP, transactional_id=os.environ["TXN"])
    p.init_transactions()
    print("READY", flush=True)
    c = consumer(IN, os.environ["GROUP"], max_poll_records=20)
    try:
        while True:
            records = c.poll(timeout_ms=1000)
            if records:
                transform(p, c, records)
            elif ask("IDLE") == "quit":
                break
    except (ProducerFencedError, InvalidProducerEpochError):
        print("FENCED", flush=True)
    c.close()
    p.close()


def read():
    c = consumer(OUT, os.environ["GROUP"] + "-reader")
    while True:
        records = c.poll(timeout_ms=1000)
        for tp, batch in records.items():
            for r in batch:
                print("GOT", tp.partition, r.value.decode(), flush=True)
        if not records and ask("IDLE") == "quit":
            break
    c.close()


read() if sys.argv[1] == "read" else run()
