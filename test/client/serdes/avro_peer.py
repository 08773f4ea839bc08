"""Python's side of avro-python.test.ts."""
import pathlib
import sys

from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer

from python_peer import context, registry, serve

sys.path.append(str(pathlib.Path(__file__).parent.parent / 'avro'))
from fastavro_peer import build, show


def handle(case):
    key = context(case['topic'], 'key')

    def read(encoded, schema=None):
        return show(AvroDeserializer(registry, schema)(bytes.fromhex(encoded), key))

    return {
        'written': AvroSerializer(registry, case['schema'])(build(case['value'], True), key).hex(),
        'value': show(build(case['value'], False)),
        'read': read(case['written']),
        'resolvedByPython': read(case['written'], case['evolved']),
        'resolvedByClient': read(case['resolved']),
    }


serve(handle)
