"""Runs many members of one group with librdkafka. Arguments, commands and events are those of java/WideGroup.java."""
import json
import sys
import threading

from confluent_kafka import Consumer

bootstrap, group, protocol, *topics = sys.argv[1:]
running = set()


def consume(name):
    consumer = Consumer({'bootstrap.servers': bootstrap, 'group.id': group, 'group.protocol': protocol, 'client.id': name,
                         'fetch.wait.max.ms': 5000})
    consumer.subscribe(topics)
    while name in running:
        record = consumer.poll(2)
        error = record is not None and record.error()
        # librdkafka's own errors, such as timeouts on a busy machine, have negative codes, and it retries them.
        if error and (error.code() > 0 or error.fatal() or error.name() == '_FATAL'):
            sys.stdout.write(json.dumps({'event': 'failed', 'error': error.name()}) + '\n')
    consumer.close()


for line in sys.stdin:
    command, name = line.split()
    if command == 'stop':
        running.discard(name)
    else:
        running.add(name)
        threading.Thread(target=consume, args=(name,), daemon=True).start()
