"""Reads JSON that lograft wrote with confluent-kafka's deserializer, and writes values with its serializer."""
import json

from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.serialization import SerializationError
from python_peer import context, registry, serve


def compact(value):
    return json.dumps(value, separators=(',', ':'), ensure_ascii=False)


def handle(case):
    where = context(case['topic'], case['part'])
    schema = case['schema']
    if schema is None:
        write = lambda value, _: compact(value).encode()
        read = lambda data, _: json.loads(data)
    else:
        write = JSONSerializer(schema, registry, json_encode=compact if case['part'] == 'key' else None)
        read = JSONDeserializer(schema, schema_registry_client=registry)

    def written(value):
        try:
            return write(value, where).hex()
        except SerializationError:
            return None

    return {
        'read': [read(bytes.fromhex(data), where) for data in case['records']],
        'written': [written(value) for value in case['values']],
    }


serve(handle)
