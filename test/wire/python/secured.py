"""Produces a record and consumes it in a group, once for each scenario. Prints, by name, the value or the error.

Arguments, one JSON value: library (confluent_kafka | kafka), scenarios (of test/wire/security, with `properties`).
"""
import json
import logging
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

args = json.loads(sys.argv[1])
PATIENCE = 120


def with_confluent(scenario):
    from confluent_kafka import Consumer, KafkaError, KafkaException, Producer
    name, errors = scenario['name'], []
    config = {**scenario['properties'], 'error_cb': errors.append, 'log_level': 0}
    if config.get('sasl.mechanisms') == 'OAUTHBEARER':
        config['oauth_cb'] = lambda _: (scenario['sasl']['token'], time.time() + 3600)
    deadline = time.time() + PATIENCE

    def check():
        for error in errors:
            if error.code() != KafkaError._ALL_BROKERS_DOWN:
                raise KafkaException(error)
        if time.time() > deadline:
            raise TimeoutError()

    producer = Producer(config)
    producer.produce(name, b'hello')
    while len(producer) > 0:
        producer.poll(0.05)
        check()
    consumer = Consumer({**config, 'group.id': name, 'auto.offset.reset': 'earliest', 'fetch.wait.max.ms': 50})
    consumer.subscribe([name])
    while (message := consumer.poll(0.05)) is None:
        check()
    consumer.close()
    return message.value().decode()


class Logged(logging.Handler):
    """kafka-python raises NoBrokersAvailable for every failure to connect, and logs the reason."""
    by_thread = {}

    def emit(self, record):
        self.by_thread.setdefault(record.thread, []).append(self.format(record).splitlines()[-1])


class Token:
    def __init__(self, token):
        self.token = lambda: token


def with_kafka_python(scenario):
    from kafka import KafkaConsumer, KafkaProducer
    name, sasl = scenario['name'], scenario.get('sasl')
    config = {'bootstrap_servers': scenario['bootstrap'], 'security_protocol': scenario['protocol']}
    if scenario.get('fault') not in ('wrong password', 'no client certificate'):
        config['api_version_auto_timeout_ms'] = PATIENCE * 1000
    if 'trust' in scenario:
        config['ssl_cafile'] = scenario['trust']['ca']
    if 'identity' in scenario:
        config.update(ssl_certfile=scenario['identity']['cert'], ssl_keyfile=scenario['identity']['key'])
    if sasl:
        config.update(sasl_mechanism=sasl['mechanism'], sasl_plain_username='alice', sasl_plain_password=sasl['password'],
                      sasl_oauth_token_provider=Token(sasl['token']))
    producer = KafkaProducer(**config)
    producer.send(name, b'hello').get(PATIENCE)
    producer.close()
    consumer = KafkaConsumer(name, group_id=name, auto_offset_reset='earliest', consumer_timeout_ms=PATIENCE * 1000,
                             fetch_max_wait_ms=50, **config)
    value = next(consumer).value.decode()
    consumer.close()
    return value


def outcome(scenario):
    try:
        return with_confluent(scenario) if args['library'] == 'confluent_kafka' else with_kafka_python(scenario)
    except Exception as error:
        return ' '.join([repr(error), *Logged.by_thread.get(threading.get_ident(), [])[:2]])


logging.getLogger('kafka').addHandler(Logged(logging.WARNING))
__import__(args['library'])
with ThreadPoolExecutor(len(args['scenarios'])) as pool:
    print(json.dumps(dict(zip([scenario['name'] for scenario in args['scenarios']], pool.map(outcome, args['scenarios'])))))
