"""Python's side of python-peer.ts: reads a list of cases from stdin, and prints a list of their results."""
import json
import sys

from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.serialization import MessageField, SerializationContext

registry = SchemaRegistryClient({'url': sys.argv[1]})


def context(topic, part='value'):
    """Returns what a serializer or deserializer takes as its second argument. `part` is 'key' or 'value'."""
    return SerializationContext(topic, MessageField.KEY if part == 'key' else MessageField.VALUE)


def serve(handle):
    """Calls `handle` with each case. It returns what JSON can hold, with bytes in hex."""
    results = []
    for case in json.load(sys.stdin.buffer):
        try:
            results.append(handle(case))
        except Exception as error:
            raise RuntimeError(f'{error!r} in the case {json.dumps(case)[:1500]}') from error
    print(json.dumps(results, allow_nan=False))
