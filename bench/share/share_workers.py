"""Workers with librdkafka's share consumer. workers.ts describes the commands."""
import json
import os
import sys
import threading
import time
import traceback

from confluent_kafka import ShareConsumer


class Group:
    def __init__(self, bootstrap, topic, workers, poll_records, job_ms):
        config = {'bootstrap.servers': bootstrap, 'group.id': topic, 'max.poll.records': poll_records, 'log_level': 3}
        self.runs = []
        self.is_closing = False
        self.threads = [threading.Thread(target=self.work, args=[config, topic, job_ms]) for _ in range(workers)]
        for thread in self.threads:
            thread.start()

    def work(self, config, topic, job_ms):
        try:
            consumer = ShareConsumer(config)
            consumer.subscribe([topic])
            while not self.is_closing:
                for job in consumer.poll(1):
                    if job.error() is None:
                        time.sleep(job_ms / 1000)
                        self.runs.append((job.partition(), job.offset()))
            consumer.close()
        except Exception:
            traceback.print_exc()
            os._exit(1)


groups = {}
for line in sys.stdin:
    command, bootstrap, *arguments = line.split()
    if command == 'open':
        groups[bootstrap] = Group(bootstrap, arguments[0], *map(int, arguments[1:]))
    group = groups[bootstrap]
    if command == 'close':
        group.is_closing = True
        for thread in group.threads:
            thread.join()
    runs = list(group.runs)
    print(json.dumps({'finished': len(set(runs)), 'runs': len(runs)}), flush=True)
os._exit(0)
