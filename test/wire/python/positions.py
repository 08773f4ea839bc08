"""The same as java/Positions.java, with librdkafka."""
import contextlib
import json
import select
import sys
import time

from confluent_kafka import Consumer, KafkaException, TopicPartition

args = json.loads(sys.argv[1])
consumer = Consumer({
    'bootstrap.servers': args['bootstrap'],
    'group.id': args['group'],
    'auto.offset.reset': args['reset'],
    'isolation.level': 'read_committed',
    # An automatic commit may include prefetched transaction markers, and its retry may overwrite a later commit.
    'enable.auto.commit': False,
})
consumer.subscribe(args['topics'])
positions = {}


def poll():
    record = consumer.poll(0.1)
    if record is not None and record.error() is None:
        print(json.dumps({'event': 'record', 'topic': record.topic(), 'partition': record.partition(), 'offset': record.offset()}))
        positions[record.topic(), record.partition()] = record.offset() + 1


def commit():
    offsets = [TopicPartition(topic, partition, offset) for (topic, partition), offset in positions.items()]
    for result in consumer.commit(offsets=offsets, asynchronous=False):
        if result.error is not None:
            raise KafkaException(result.error)


commit_due = 0
while not select.select([sys.stdin], [], [], 0)[0]:
    poll()
    if positions and time.monotonic() >= commit_due:
        with contextlib.suppress(KafkaException):
            commit()
        commit_due = time.monotonic() + 0.2

# After a broker's crash, the consumer may first have to rejoin its group.
deadline = time.monotonic() + 60
while positions:
    try:
        commit()
        break
    except KafkaException as error:
        if time.monotonic() > deadline:
            raise
        print(error, file=sys.stderr)
        poll()
consumer.close()
