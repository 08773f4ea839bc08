"""Produces each line of stdin to a topic, and consumes that topic in a group, until it is killed.

Arguments, one JSON value: config (properties of librdkafka), topic, group.
Events, one JSON value per line of stdout: sent, received and failed, each with a value.
"""
import json
import os
import select
import sys

from confluent_kafka import Consumer, Producer

args = json.loads(sys.argv[1])


def tell(event, value):
    print(json.dumps({'event': event, 'value': value}), flush=True)


def delivered(error, message):
    if error:
        tell('failed', error.name())
    else:
        tell('sent', message.value().decode())


producer = Producer({**args['config'], 'enable.idempotence': True})
consumer = Consumer({**args['config'], 'group.id': args['group'], 'auto.offset.reset': 'earliest',
                     'heartbeat.interval.ms': 500, 'auto.commit.interval.ms': 50})
consumer.subscribe([args['topic']])
while True:
    if select.select([0], [], [], 0)[0]:
        lines = os.read(0, 65536)
        if not lines:
            break
        for line in lines.splitlines():
            producer.produce(args['topic'], line, on_delivery=delivered)
    producer.poll(0)
    message = consumer.poll(0.02)
    if message is not None and message.error():
        tell('failed', message.error().name())
    elif message is not None:
        tell('received', message.value().decode())
