"""A Python client against a secured broker: the probes of ../runner/security.go."""

import asyncio
import json
import logging
import pathlib
import ssl
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from types import SimpleNamespace

import aiokafka
import confluent_kafka
import kafka

ROUND = 200
PATIENCE = 60  # seconds


def values(first=0):
    return [b"%d " % n * 100 for n in range(first, first + ROUND)]


class Librdkafka(logging.Logger):
    """The settings of one client, and what it tells through its callbacks."""

    def __init__(self, p):
        super().__init__(p.Name)
        self.errors, self.logins = [], 0
        self.config = {"bootstrap.servers": p.Addr, "security.protocol": p.Protocol, "ssl.ca.location": p.CA,
                       "error_cb": self.failed, "logger": self, "debug": "broker"}
        if p.Cert:
            self.config |= {"ssl.certificate.location": p.Cert, "ssl.key.location": p.Cert}
        if p.Mechanism == "OAUTHBEARER":
            token = pathlib.Path(p.Token).read_text()
            self.config |= {"sasl.mechanism": p.Mechanism, "oauth_cb": lambda _: (token, time.time() + 3600)}
        elif p.Mechanism:
            self.config |= {"sasl.mechanism": p.Mechanism, "sasl.username": p.User, "sasl.password": p.Password}

    def handle(self, record):
        self.logins += "-> REAUTH" in record.getMessage()

    def failed(self, error, _message=None):
        if error and error.code() != confluent_kafka.KafkaError._ALL_BROKERS_DOWN:  # which only sums up
            self.errors.append(error)

    def until(self, step):
        deadline, done = time.time() + PATIENCE, False
        while not done:
            done = step()
            if self.errors:
                raise confluent_kafka.KafkaException(self.errors[0])
            assert time.time() < deadline, "no progress"


def confluent(p):
    writing, reading, got = Librdkafka(p), Librdkafka(p), []
    producer = confluent_kafka.Producer(writing.config | {"enable.idempotence": True, "batch.size": 16384})

    def write(first):
        for v in values(first):
            producer.produce(p.Topic, v, on_delivery=writing.failed)
        writing.until(lambda: producer.flush(0.1) == 0)

    def read():
        for message in consumer.consume(ROUND - len(got), 0.1):
            reading.failed(message.error())
            got.append(message.value())
        return len(got) == ROUND

    try:
        first, end = 0, None
        write(first)
        group = {"group.id": p.Group, "auto.offset.reset": "earliest"}
        with closing(confluent_kafka.Consumer(reading.config | group)) as consumer:
            consumer.subscribe([p.Topic])
            while True:
                reading.until(read)
                assert got == values(first), "wrong records"
                got.clear()
                first, end = first + ROUND, end or time.time() + p.Seconds
                if time.time() >= end:
                    break
                write(first)
    finally:
        producer.purge()
    assert not p.Seconds or min(writing.logins, reading.logins) >= 2, "did not re-authenticate twice"


def settings(p):
    """Those of kafka-python and of aiokafka."""
    context = ssl.create_default_context(cafile=p.CA)
    if p.Cert:
        context.load_cert_chain(p.Cert)
    s = dict(bootstrap_servers=p.Addr, security_protocol=p.Protocol, ssl_context=context)
    if p.Mechanism:
        s |= dict(sasl_mechanism=p.Mechanism, sasl_plain_username=p.User, sasl_plain_password=p.Password)
    return s


def kafka_python(p):
    with closing(kafka.KafkaProducer(bootstrap_timeout_ms=8000, **settings(p))) as producer:
        for sent in [producer.send(p.Topic, v) for v in values()]:
            sent.get(PATIENCE)
    with closing(kafka.KafkaConsumer(p.Topic, group_id=p.Group, auto_offset_reset="earliest",
                                     consumer_timeout_ms=1000 * PATIENCE, **settings(p))) as consumer:
        assert [next(consumer).value for _ in range(ROUND)] == values(), "wrong records"


async def aio(p):
    async with aiokafka.AIOKafkaProducer(**settings(p)) as producer:
        await asyncio.gather(*[await producer.send(p.Topic, v) for v in values()])
    async with aiokafka.AIOKafkaConsumer(p.Topic, group_id=p.Group, auto_offset_reset="earliest",
                                         **settings(p)) as consumer:
        assert [(await consumer.getone()).value for _ in range(ROUND)] == values(), "wrong records"


CLIENTS = {"confluent-kafka": confluent, "kafka-python": kafka_python,
           "aiokafka": lambda p: asyncio.run(asyncio.wait_for(aio(p), PATIENCE))}


logged = threading.local()


def note_cause(record):
    """aiokafka raises the same error for any failure to bootstrap: only its log has the cause."""
    if record.msg.startswith("Unable connect"):
        logged.cause = record.args[-1]
    return True


logging.getLogger("aiokafka").addFilter(note_cause)


def class_of(error):
    """librdkafka calls a failed handshake _SSL, but _TRANSPORT if every answer was there before its first
    SSL_connect returned (rd_kafka_transport_ssl_connect): that is up to this machine's scheduler."""
    in_handshake = "SSL routines" in error.str() and "in state SSL_HANDSHAKE" in error.str()
    return "_SSL" if in_handshake and error.name() == "_TRANSPORT" else error.name()


def outcome(p):
    logged.cause = None
    try:
        CLIENTS[sys.argv[1]](p)
        return "ok"
    except confluent_kafka.KafkaException as e:
        return f"{class_of(e.args[0])}\t{e.args[0].str()!r}"
    except Exception as e:
        if logged.cause:
            return f"{type(e).__name__} after {type(logged.cause).__name__}\t{logged.cause!r}"
        return f"{type(e).__name__}\t{e!r}"


for wave in json.load(sys.stdin, object_hook=lambda fields: SimpleNamespace(**fields)):
    with ThreadPoolExecutor(len(wave) or 1) as pool:
        for probe, said in zip(wave, pool.map(outcome, wave)):
            print(probe.Name, said, sep="\t", flush=True)
