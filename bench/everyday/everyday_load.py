"""`everyday_load.py BOOTSTRAP TOPIC PARTITIONS`: one producer of small keyed records, and two groups that read them.

It responds to each line `run RATE SECONDS` with a line of JSON, and exits unless each group has received each record once.
"""
import json
import random
import struct
import sys
import threading
import time

from confluent_kafka import Consumer, Producer

bootstrap, topic, partitions = sys.argv[1:]
connection = {'bootstrap.servers': bootstrap, 'log_level': 0}
producer = Producer({**connection, 'linger.ms': 0, 'enable.idempotence': True})
# For each group, the due time and the latency of each record of this turn.
received = {f'{topic}-billing': [], f'{topic}-shipping': []}
is_open = True


def read(group):
    consumer = Consumer({**connection, 'group.id': group, 'auto.offset.reset': 'earliest', 'auto.commit.interval.ms': 1000})
    consumer.subscribe([topic])
    while is_open:
        record = consumer.poll(0.5)
        if record is not None and not record.error():
            due, = struct.unpack_from('d', record.value() or bytes(8))
            received[group].append((due, time.monotonic() - due))
    consumer.close()


def await_records(count):
    deadline = time.monotonic() + 120
    while any(len(records) < count for records in received.values()):
        if time.monotonic() > deadline:
            raise TimeoutError(f'the groups have received {[len(records) for records in received.values()]} of {count} records')
        time.sleep(0.01)


def run(rate, seconds):
    for records in received.values():
        records.clear()
    # Sorted uniform times are Poisson arrivals with a fixed count, so every turn has the same share of idle time.
    start = time.monotonic()
    schedule = sorted(start + random.uniform(0, seconds) for _ in range(round(rate * seconds)))
    for due in schedule:
        time.sleep(max(0, due - time.monotonic()))
        producer.produce(topic, struct.pack('d192x', due), str(random.randrange(100_000)))
        producer.poll(0)
    await_records(len(schedule))
    for group, records in received.items():
        if sorted(due for due, _ in records) != schedule:
            raise ValueError(f'{group} has not received each record once')
    waits = sorted(wait * 1e3 for records in received.values() for _, wait in records)
    return dict(operations=len(schedule), seconds=time.monotonic() - start, p50=waits[len(waits) // 2], p99=waits[len(waits) * 99 // 100])


try:
    for name in received:
        threading.Thread(target=read, args=[name]).start()
    # Each partition begins with an empty record, which shows that both groups fetch it.
    await_records(int(partitions))
    for line in sys.stdin:
        print(json.dumps(run(*map(float, line.split()[1:]))))
finally:
    is_open = False
