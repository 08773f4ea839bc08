"""`neighbor.py BOOTSTRAP HTTP_URL TLS_PORT CA_FILE ORDERS_FILE WIDE_TOPICS`: ordinary heavy work, at the lowest priority.

The line `WORK SECONDS` runs one entry of WORKS, and is answered with its metrics as JSON.
"""
import itertools
import json
import os
import socket
import ssl
import subprocess
import sys
import time
import urllib.request
import uuid
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic, OffsetSpec

os.nice(19)
bootstrap, http_url, tls_port, ca_file, orders_file, wide_topics = sys.argv[1:]
orders_megabytes = os.path.getsize(orders_file) / 1e6
opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
WIDE_TOPICS = [f'wide-{n}' for n in range(int(wide_topics))]
WIDE_PARTITIONS = 50
TIMEOUT = 180


def connect():
    return AdminClient({'bootstrap.servers': bootstrap, 'log_level': 0, 'socket.timeout.ms': TIMEOUT * 1000})


def http(path, body=None):
    request = urllib.request.Request(http_url + path, body and body.encode(), {'content-type': 'application/json'})
    with opener.open(request, timeout=TIMEOUT) as response:
        return response.read()


def kcat(*words):
    subprocess.run(['kcat', '-q', '-b', bootstrap, *words], check=True, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, timeout=TIMEOUT)


def produce(topic, *flags):
    kcat('-P', '-t', topic, *flags, '-l', orders_file)
    return orders_megabytes


def produce_singly():
    produce('bulk', '-X', 'batch.num.messages=1', '-X', 'linger.ms=0', '-c', '5000')
    return 5000


def consume():
    kcat('-C', '-t', 'archive', '-e', '-X', 'fetch.wait.max.ms=10', '-X', 'fetch.error.backoff.ms=10')
    return orders_megabytes


def log_in():
    context = ssl.create_default_context(cafile=ca_file)

    def handshake(_):
        return context.wrap_socket(socket.create_connection(('127.0.0.1', int(tls_port)), TIMEOUT), server_hostname='localhost')

    with ThreadPoolExecutor(500) as pool:
        for connection in list(pool.map(handshake, range(500))):
            connection.close()


def search():
    return json.loads(http('/api/topics/archive/records/page?encoding=auto&search=nowhere'))['scanned']


def read():
    return http('/api/topics/archive/records?limit=10000&encoding=json').count(b'{"partition":')


with open(orders_file) as lines:
    posted = json.dumps([{'value': line.strip()} for line in itertools.islice(lines, 3000)])


def post():
    return http('/api/topics/bulk/records', posted).count(b'"offset":')


def register_schemas():
    # New names keep the registry from reusing the schemas of an earlier turn.
    name = f'Wide{uuid.uuid4().hex}'
    for version in range(8):
        fields = [f'f{n}' for n in range(300 + version)]
        avro = {'type': 'record', 'name': name, 'fields': [{'name': field, 'type': ['null', 'string'], 'default': None} for field in fields]}
        closed = {'type': 'object', 'title': name, 'additionalProperties': False, 'properties': {field: {'type': 'string'} for field in fields}}
        for kind, schema in (('AVRO', avro), ('JSON', closed)):
            http(f'/subjects/{name}-{kind}/versions', json.dumps({'schemaType': kind, 'schema': json.dumps(schema)}))


def list_end_offsets():
    """Returns the number of wide partitions whose leader has reported an offset."""
    admin = connect()
    topics = admin.list_topics(timeout=TIMEOUT).topics
    led = [TopicPartition(name, one.id) for name, topic in topics.items() for one in topic.partitions.values() if one.leader >= 0]
    responses = admin.list_offsets({one: OffsetSpec.latest() for one in led}, request_timeout=10)
    return sum(response.exception() is None and one.topic in WIDE_TOPICS for one, response in responses.items())


def create():
    admin = connect()
    topics = [NewTopic(name, WIDE_PARTITIONS, len(bootstrap.split(','))) for name in WIDE_TOPICS]
    for response in admin.create_topics(topics, request_timeout=TIMEOUT, operation_timeout=TIMEOUT).values():
        response.result()
    # Kafka responds before it has created the logs.
    deadline = time.monotonic() + TIMEOUT
    while list_end_offsets() < len(WIDE_TOPICS) * WIDE_PARTITIONS:
        if time.monotonic() > deadline:
            raise TimeoutError('some new partitions have no leader')
        time.sleep(0.5)


def delete(seconds):
    admin = connect()
    for response in admin.delete_topics(WIDE_TOPICS, request_timeout=TIMEOUT, operation_timeout=TIMEOUT).values():
        response.result()
    # Both products remove the files after their response.
    time.sleep(seconds)


def once(work):
    def run(_):
        start = time.monotonic()
        work()
        return {'duration, ms': (time.monotonic() - start) * 1e3}
    return run


def repeatedly(unit, work):
    def run(seconds):
        start, amount = time.monotonic(), 0
        while time.monotonic() - start < seconds:
            amount += work()
        return {f'{unit}/s': amount / (time.monotonic() - start)}
    return run


def every_second(work):
    def run(seconds):
        work()
        for _ in range(1, round(seconds)):
            time.sleep(1)
            work()
    return run


WORKS = {
    'fill-archive': once(lambda: produce('archive', '-z', 'lz4')),
    'nobody': time.sleep,
    'import': repeatedly('MB', lambda: produce('bulk')),
    'import-zstd': repeatedly('MB', lambda: produce('bulk', '-z', 'zstd')),
    'tiny-batches': repeatedly('records', produce_singly),
    'backlog': repeatedly('MB', consume),
    'logins': once(log_in),
    'http-first': once(lambda: http('/api/topics')),
    'http-search': repeatedly('records', search),
    'http-read': repeatedly('records', read),
    'http-post': repeatedly('records', post),
    'http-schemas': once(register_schemas),
    'http-metrics': every_second(lambda: http('/metrics')),
    'lag-exporter': every_second(list_end_offsets),
    'create': once(create),
    'delete': delete,
}

for line in sys.stdin:
    name, seconds = line.split()
    print(json.dumps(WORKS[name](float(seconds)) or {}))
