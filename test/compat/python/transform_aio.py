"""Consume, transform, produce with aiokafka, as runner/transform.go tells it."""

import asyncio
import os
import sys

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.errors import InvalidProducerEpoch, ProducerFenced

BOOTSTRAP, IN, OUT = os.environ["BOOTSTRAP"], os.environ["IN"], os.environ["OUT"]

# aiokafka cannot ask for stable offsets (KIP-447): if it joins again just after a commit, it may be told those before.
committed = {}


async def ask(text):
    print(text, flush=True)
    return (await asyncio.to_thread(sys.stdin.readline)).strip() or "quit"


def consumer(*topics, **kw):
    return AIOKafkaConsumer(*topics, bootstrap_servers=BOOTSTRAP, isolation_level="read_committed",
                            auto_offset_reset="earliest", enable_auto_commit=False, **kw)


async def transform(p, c, records):
    await p.begin_transaction()
    for tp, batch in records.items():
        for r in batch:
            await p.send(OUT, partition=tp.partition, key=r.key, value=r.value + b"!")
    await p.flush()
    offsets = {tp: batch[-1].offset + 1 for tp, batch in records.items()}
    await p.send_offsets_to_transaction(offsets, os.environ["GROUP"])
    if await ask(f"OPEN {sum(map(len, records.values()))}") == "commit":
        await p.commit_transaction()
        if "ROLLING" in os.environ:
            committed.update(offsets)
        print("COMMITTED", flush=True)
        return
    await p.abort_transaction()
    for tp, batch in records.items():
        c.seek(tp, batch[0].offset)
    print("ABORTED", flush=True)


async def run():
    p = AIOKafkaProducer(bootstrap_servers=BOOTSTRAP, transactional_id=os.environ["TXN"])
    await p.start()
    print("READY", flush=True)
    c = consumer(IN, group_id=os.environ["GROUP"], session_timeout_ms=6000, heartbeat_interval_ms=500)
    await c.start()
    try:
        while True:
            records = await c.getmany(timeout_ms=1000, max_records=20)
            if records:
                new = {tp: left for tp, batch in records.items()
                       if (left := [r for r in batch if r.offset >= committed.get(tp, 0)])}
                if new:
                    await transform(p, c, new)
            elif await ask("IDLE") == "quit":
                break
    except (ProducerFenced, InvalidProducerEpoch):
        print("FENCED", flush=True)
    await c.stop()
    await p.stop()


async def read():
    c = consumer(OUT, group_id=os.environ["GROUP"] + "-reader")
    await c.start()
    while True:
        records = await c.getmany(timeout_ms=1000)
        for tp, batch in records.items():
            for r in batch:
                print("GOT", tp.partition, r.value.decode(), flush=True)
        if not records and await ask("IDLE") == "quit":
            break
    try:
        await c.stop()
    except asyncio.CancelledError:  # aiokafka's own, of a fetch that waited to be retried
        if "ROLLING" not in os.environ:
            raise


asyncio.run(read() if sys.argv[1] == "read" else run())
