"""The librdkafka clients of the benchmark `sick`. traffic.ts describes the arguments and the commands."""
import itertools
import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

bootstrap, topic, partitions, group = sys.argv[1:]
connection = {'bootstrap.servers': bootstrap, 'log_level': 0}
producer, consumer = Producer(connection), Consumer({**connection, 'group.id': group})
send_numbers, commit_numbers = itertools.count(0), itertools.count(1)


class Phase:
    def __init__(self):
        self.start, self.operations, self.is_running = time.monotonic(), [], True

    def now(self):
        return time.monotonic() - self.start

    def report(self, kind, number, at, has_failed):
        self.operations.append(dict(kind=kind, number=number, atMs=at * 1e3, waitMs=(self.now() - at) * 1e3, hasFailed=has_failed))

    def send(self, interval):
        due = 0
        while self.is_running:
            while (left := due - self.now()) > 0:
                producer.poll(max(left, 0.001))
            number = next(send_numbers)
            producer.produce(topic, f'{number:200}', partition=number % int(partitions),
                             on_delivery=lambda error, _, number=number, due=due: self.report('send', number, due, error is not None))
            due += interval
        producer.flush()

    def commit(self, interval):
        while self.is_running:
            at, number, has_failed = self.now(), next(commit_numbers), False
            while not try_commit(number):
                has_failed = True
                time.sleep(0.1)
            self.report('commit', number, at, has_failed)
            time.sleep(max(0, at + interval - self.now()))


def try_commit(offset):
    try:
        return consumer.commit(offsets=[TopicPartition(topic, 0, offset)], asynchronous=False)[0].error is None
    except KafkaException as error:
        print('librdkafka:', error, file=sys.stderr)
        return False


for line in sys.stdin:
    _, send_rate, commit_rate = line.split()
    phase = Phase()
    with ThreadPoolExecutor() as threads:
        tasks = [threads.submit(phase.send, 1 / float(send_rate)), threads.submit(phase.commit, 1 / float(commit_rate))]
        print('started')
        sys.stdin.readline()
        phase.is_running = False
    for task in tasks:
        task.result()
    print(json.dumps(phase.operations))
