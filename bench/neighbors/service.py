"""`service.py BOOTSTRAP`: a quiet producer, whose latency counts from a record's scheduled time to its acknowledgement.

The line `start RATE` begins to send. The line `stop` is answered with the latencies as JSON, unless a record has failed.
"""
import json
import random
import sys
import threading
import time

from confluent_kafka import Producer

producer = Producer({'bootstrap.servers': sys.argv[1], 'log_level': 0, 'linger.ms': 0, 'enable.idempotence': True})
stopped = threading.Event()


def send(rate, outcomes):
    due = time.monotonic()
    while not stopped.wait(max(0, due - time.monotonic())):
        def on_delivery(error, _, due=due):
            outcomes.append((error, (time.monotonic() - due) * 1e3))

        producer.produce('service', bytes(200), str(random.randrange(1000)), on_delivery=on_delivery)
        due += random.expovariate(rate)


def poll():
    while not stopped.is_set():
        producer.poll(0.02)


for line in sys.stdin:
    outcomes = []
    stopped.clear()
    threads = [threading.Thread(target=send, args=[float(line.split()[1]), outcomes]), threading.Thread(target=poll)]
    for thread in threads:
        thread.start()
    print('started')
    is_open = sys.stdin.readline() != ''
    stopped.set()
    for thread in threads:
        thread.join()
    if not is_open:
        break
    pending = producer.flush(120)
    errors = [error for error, _ in outcomes if error]
    if pending or errors:
        raise RuntimeError(f'{pending} records are unacknowledged, and {len(errors)} have failed: {errors[:1]}')
    waits = sorted(wait for _, wait in outcomes)
    print(json.dumps({'p50 ms': waits[len(waits) // 2], 'p99 ms': waits[len(waits) * 99 // 100], 'longest ms': waits[-1]}))
