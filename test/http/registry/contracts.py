"""Writes and reads with rules, a GUID in a header and a context, using confluent-kafka; prints what it saw.

Argument: the registry's address.
"""
import json
import sys

from confluent_kafka.schema_registry import (
    Metadata, MetadataProperties, Rule, RuleKind, RuleMode, RuleSet, Schema, SchemaRegistryClient, ServerConfig,
    header_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.rule_registry import RuleRegistry
from confluent_kafka.schema_registry.serde import FieldRuleExecutor
from confluent_kafka.serialization import MessageField, SerializationContext


def client(path=''):
    """A new client has an empty cache, so it has to ask the registry."""
    return SchemaRegistryClient({'url': sys.argv[1] + path})


class Reverse(FieldRuleExecutor):
    def type(self):
        return 'REVERSE'

    def new_transform(self, ctx):
        return lambda ctx, field, value: value[::-1]


RuleRegistry.register_rule_executor(Reverse())
rules = RuleSet(None, [
    Rule('hide', None, RuleKind.TRANSFORM, RuleMode.WRITEREAD, 'REVERSE', ['PRIVATE'], None, None, None, None, False),
])
text = json.dumps({
    'type': 'record', 'name': 'Parcel', 'fields': [{'name': 'owner', 'type': 'string', 'confluent:tags': ['PRIVATE']}],
})


def round_trip(topic, conf, path=''):
    context = SerializationContext(topic, MessageField.VALUE, [])
    written = AvroSerializer(client(path), text, conf=conf)({'owner': 'Grace'}, context)
    return {
        'isHidden': b'ecarG' in written,
        'headers': [name for name, _ in context.headers],
        'read': AvroDeserializer(client(path))(written, context),
    }


registry = client()
registry.register_schema('ruled-value', Schema(text, 'AVRO', [], Metadata(None, MetadataProperties({'major': '1'}), None), rules))
registry.set_config('configured-value', ServerConfig(override_rule_set=rules))
latest = {'auto.register.schemas': False, 'use.latest.version': True}
print(json.dumps({
    'latest': round_trip('ruled', latest),
    'byMetadata': round_trip('ruled', {'auto.register.schemas': False, 'use.latest.with.metadata': {'major': '1'}}),
    'guid': round_trip('ruled', {**latest, 'schema.id.serializer': header_schema_id_serializer}),
    'registeredGuid': round_trip('plain', {'schema.id.serializer': header_schema_id_serializer}),
    'configured': round_trip('configured', {}) and round_trip('configured', latest),
    'context': round_trip('plain', {}, '/contexts/.shop'),
    'contexts': registry.get_contexts(),
}))
