"""The same as java/Positions.java, with librdkafka."""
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
    'auto.commit.interval.ms': 200,
    # librdkafka would also store the offsets of prefetched transaction markers, and so could commit past unread records.
    'enable.auto.offset.store': False,
})
consumer.subscribe(args['topics'])
positions = {}


def poll():
    record = consumer.poll(0.1)
    if record is not None and record.error() is None:
        print(json.dumps({'event': 'record', 'topic': record.topic(), 'partition': record.partition(), 'offset': record.offset()}))
        consumer.store_offsets(record)
        positions[record.topic(), record.partition()] = record.offset() + 1


def commit():
    """Names the offsets, because librdkafka forgets the stored ones when it loses its partitions."""
    offsets = [TopicPartition(topic, partition, offset) for (topic, partition), offset in positions.items()]
    for result in consumer.commit(offsets=offsets, asynchronous=False):
        if result.error is not None:
            raise KafkaException(result.error)


while not select.select([sys.stdin], [], [], 0)[0]:
    poll()

# close() commits too, but hides a failure. After a broker's crash, the consumer may first have to rejoin its group.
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
