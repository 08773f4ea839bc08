"""Does with librdkafka what java/SecuredCluster.java does. The first argument is the client's configuration as JSON."""
import json
import sys

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer

config, user, protocol = {**json.loads(sys.argv[1]), 'log_level': 0}, sys.argv[2], sys.argv[3]


def report(event, outcome):
    print(json.dumps({'event': event, 'outcome': outcome}))


def raise_authentication(error):
    if error.code() == KafkaError._AUTHENTICATION:
        raise KafkaException(error)


def send(client, topic, value, partition=-1):
    errors = []
    client.produce(topic, value, partition=partition, on_delivery=lambda error, _: errors.append(error))
    while not errors:
        client.poll(0.1)
    if errors[0]:
        raise KafkaException(errors[0])


def consumer(topic):
    client = Consumer({**config, 'group.id': topic, 'group.protocol': protocol, 'auto.offset.reset': 'earliest',
                       'enable.auto.commit': False, 'error_cb': raise_authentication})
    client.subscribe([topic])
    return client


def read(client):
    values = []
    while len(values) < 6:
        for record in client.consume(timeout=1):
            if record.error():
                raise KafkaException(record.error())
            values.append(record.value().decode())
    return sorted(values)


def failure_of(step):
    try:
        while True:
            step()
    except KafkaException as error:
        return error.args[0].name()


producer = Producer({**config, 'error_cb': raise_authentication})
for n in range(6):
    send(producer, f'{user}.in', str(n), n % 3)

source = consumer(f'{user}.in')
values = read(source)
copier = Producer({**config, 'transactional.id': f'{user}.copy'})
copier.init_transactions()
copier.begin_transaction()
for n in range(3):
    send(copier, f'{user}.out', 'aborted', n)
copier.abort_transaction()
copier.begin_transaction()
for value in values:
    copier.produce(f'{user}.out', value, partition=int(value) % 3)
copier.send_offsets_to_transaction(source.position(source.assignment()), source.consumer_group_metadata())
copier.commit_transaction()
source.close()
output = consumer(f'{user}.out')
report('copied', ','.join(read(output)))

report('forbidden', failure_of(lambda: send(producer, 'forbidden', 'x')))
report('producer ended', failure_of(lambda: send(producer, f'{user}.in', 'more')))
report('consumer ended', failure_of(lambda: output.poll(1)))
