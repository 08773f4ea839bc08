"""Re-creates a topic under a running producer and consumer, with a different leader.

Arguments, one JSON value: bootstrap, topic (which exists).
Prints one JSON value: the values that were acknowledged, and those that were received.
"""
import json
import sys
import time

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

args = json.loads(sys.argv[1])
topic = args['topic']
config = {'bootstrap.servers': args['bootstrap'], 'topic.metadata.refresh.interval.ms': 500}
admin = AdminClient(config)
producer = Producer({**config, 'message.timeout.ms': 10000})
consumer = Consumer({**config, 'group.id': 'reader', 'auto.offset.reset': 'earliest'})
consumer.assign([TopicPartition(topic, 0, 0)])
sent, received = [], []


def exchange(values):
    for value in values:
        producer.produce(topic, value, partition=0,
                         on_delivery=lambda error, message: error or sent.append(message.value().decode()))
    producer.flush(12)
    end = time.monotonic() + 10
    while values[-1] not in received and time.monotonic() < end:
        message = consumer.poll(0.1)
        if message is not None and not message.error():
            received.append(message.value().decode())


exchange(['a', 'b', 'c'])
leader = admin.list_topics(timeout=10).topics[topic].partitions[0].leader
admin.delete_topics([topic], operation_timeout=10)[topic].result()
admin.create_topics([NewTopic(topic, 1, replica_assignment=[[leader % 3 + 1]])], operation_timeout=10)[topic].result()
exchange(['d'])
print(json.dumps({'sent': sent, 'received': received}))
