"""librdkafka's producer with its default settings, sending keyed records at a fixed rate. clients.ts describes the commands."""

import json
import os
import sys
import time

from confluent_kafka import Producer

TIMEOUT_SECONDS = 120


class KeyedLoad:
    def __init__(self, bootstrap, topic, record_bytes, per_second):
        self.settings = {"bootstrap.servers": bootstrap}
        self.topic = topic
        self.value = os.urandom(record_bytes)
        self.per_second = per_second
        self.producer = Producer(self.settings)
        self.statistics = None

    def count(self):
        """Replaces the producer with one that reports statistics, which cost too much CPU for the timed turns."""
        self.statistics = []
        self.producer = Producer({**self.settings, "statistics.interval.ms": 100, "stats_cb": self.statistics.append})
        self.send(self.per_second // 10)

    def requests(self):
        if self.statistics is None:
            return 0
        self.producer.poll(0)
        self.statistics.clear()
        while not self.statistics:
            self.producer.poll(0.01)
        return sum(broker["req"].get("Produce", 0) for broker in json.loads(self.statistics[-1])["brokers"].values())

    def send(self, total):
        """Returns the sorted latencies in ms, from the call of `produce` to the acknowledgement."""
        latencies = []

        def delivered(error, record):
            if error is not None:
                sys.exit(f"a record was not delivered: {error}")
            latencies.append(record.latency() * 1000)

        start = time.monotonic()
        for index in range(total):
            # `produce` does not block, so a slow broker cannot lower the rate.
            while time.monotonic() < start + index / self.per_second:
                self.producer.poll(0)
                time.sleep(0.001)
            self.producer.produce(self.topic, self.value, f"key-{index}", on_delivery=delivered)
        if self.producer.flush(TIMEOUT_SECONDS) > 0:
            sys.exit(f"records were not acknowledged within {TIMEOUT_SECONDS} s")
        return sorted(latencies)

    def turn(self, seconds):
        total = int(seconds * self.per_second)
        requests_before = self.requests()
        start = time.monotonic()
        latencies = self.send(total)
        return {
            "seconds": time.monotonic() - start,
            "records": total,
            "bytes": total * len(self.value),
            "requests": self.requests() - requests_before,
            "p50": latencies[total // 2],
            "p99": latencies[total * 99 // 100],
        }


loads = {}
for line in sys.stdin:
    command, bootstrap, topic, *arguments = line.split()
    response = {}
    if command == "keyed":
        loads[bootstrap, topic] = KeyedLoad(bootstrap, topic, *map(int, arguments))
    elif command == "count":
        loads[bootstrap, topic].count()
    elif command == "run":
        response = loads[bootstrap, topic].turn(float(arguments[0]))
    elif command == "close":
        del loads[bootstrap, topic]
    else:
        sys.exit(f"unknown command {command}")
    print(json.dumps(response), flush=True)
