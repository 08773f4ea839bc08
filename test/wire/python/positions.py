"""The same as java/Positions.java, with librdkafka."""
import json
import select
import sys

from confluent_kafka import Consumer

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
while not select.select([sys.stdin], [], [], 0)[0]:
    record = consumer.poll(0.1)
    if record is not None and record.error() is None:
        print(json.dumps({'event': 'record', 'topic': record.topic(), 'partition': record.partition(), 'offset': record.offset()}))
        consumer.store_offsets(record)
consumer.close()
