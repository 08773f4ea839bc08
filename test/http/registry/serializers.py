"""Registers, writes, reads, evolves and is refused with each of confluent-kafka's serializers; prints what it saw.

Argument: the registry's address.
"""
import json
import sys

from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

registry = SchemaRegistryClient({'url': sys.argv[1]})
saw = {}


def refusal(action):
    """The registry's error code, or None where it accepted."""
    try:
        action()
        return None
    except Exception as error:
        cause = error
        while cause is not None and not hasattr(cause, 'error_code'):
            cause = cause.__cause__ or cause.__context__
        return cause.error_code if cause is not None else repr(error)


def avro(*fields):
    return json.dumps({'type': 'record', 'name': 'Order', 'fields': list(fields)})


def json_schema(properties, required=()):
    return json.dumps({
        '$schema': 'http://json-schema.org/draft-07/schema#', 'title': 'Order', 'type': 'object',
        'properties': properties, 'required': list(required), 'additionalProperties': False,
    })


def texts(kind, serializer, deserializer, first, second, breaking):
    context = SerializationContext(kind, MessageField.VALUE)
    written = serializer(first, registry)({'id': 7}, context)
    serializer(second, registry)({'id': 8, 'note': 'x'}, context)
    saw[kind] = {
        'read': deserializer(written, context),
        'versions': registry.get_versions(f'{kind}-value'),
        'refused': refusal(lambda: serializer(breaking, registry)({'id': 9, 'total': 1}, context)),
    }


identity, note = {'name': 'id', 'type': 'int'}, {'name': 'note', 'type': 'string', 'default': ''}
texts('avro', lambda schema, client: AvroSerializer(client, schema), AvroDeserializer(registry),
      avro(identity), avro(identity, note), avro(identity, {'name': 'total', 'type': 'int'}))

identity, note = {'id': {'type': 'integer'}}, {'note': {'type': 'string'}}
texts('json', lambda schema, client: JSONSerializer(schema, client), JSONDeserializer(json_schema(identity)),
      json_schema(identity), json_schema({**identity, **note}),
      json_schema({**identity, **note, 'total': {'type': 'integer'}}, ['total']))


def message(name, fields):
    """The class of a message in a pool of its own: shop/order.proto, which imports shop/customer.proto."""
    pool = descriptor_pool.DescriptorPool()
    Field = descriptor_pb2.FieldDescriptorProto

    def add(path, message_name, all_fields, imports=()):
        file = descriptor_pb2.FileDescriptorProto(name=path, package='shop', syntax='proto3', dependency=imports)
        declared = file.message_type.add(name=message_name)
        for number, (field, kind) in enumerate(all_fields, 1):
            one = declared.field.add(name=field, number=number, label=Field.LABEL_OPTIONAL)
            if isinstance(kind, str):
                one.type, one.type_name = Field.TYPE_MESSAGE, kind
            else:
                one.type = kind
        pool.Add(file)

    add('shop/customer.proto', 'Customer', [('name', Field.TYPE_STRING)])
    add('shop/order.proto', name, fields(Field), ['shop/customer.proto'])
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(f'shop.{name}'))


context = SerializationContext('protobuf', MessageField.VALUE)
customer = ('customer', '.shop.Customer')
Order = message('Order', lambda Field: [('id', Field.TYPE_INT32), customer])
Longer = message('Order', lambda Field: [('id', Field.TYPE_INT32), customer, ('note', Field.TYPE_STRING)])
Breaking = message('Order', lambda Field: [('id', Field.TYPE_STRING), customer])
written = ProtobufSerializer(Order, registry)(Order(id=7, customer={'name': 'Ada'}), context)
ProtobufSerializer(Longer, registry)(Longer(id=8, note='x'), context)
read = ProtobufDeserializer(Order, {}, registry)(written, context)
saw['protobuf'] = {
    'read': {'id': read.id, 'customer': read.customer.name},
    'versions': registry.get_versions('protobuf-value'),
    'refused': refusal(lambda: ProtobufSerializer(Breaking, registry)(Breaking(id='9'), context)),
    'subjects': registry.get_subjects(),
}


def referring(kind, serializer, deserializer, name, part, whole):
    """Writes and reads with clients of their own, so that the reference is resolved through the registry."""
    registry.register_schema(f'address-{kind}', Schema(part, kind))
    schema = Schema(whole, kind, [SchemaReference(name, f'address-{kind}', 1)])
    context = SerializationContext(f'referring-{kind}', MessageField.VALUE)
    written = serializer(schema, SchemaRegistryClient({'url': sys.argv[1]}))({'address': {'city': 'Oslo'}}, context)
    return deserializer(SchemaRegistryClient({'url': sys.argv[1]}))(written, context)


saw['avro']['referring'] = referring(
    'AVRO', lambda schema, client: AvroSerializer(client, schema), AvroDeserializer, 'shop.Address',
    json.dumps({'type': 'record', 'name': 'shop.Address', 'fields': [{'name': 'city', 'type': 'string'}]}),
    avro({'name': 'address', 'type': 'shop.Address'}))
saw['json']['referring'] = referring(
    'JSON', JSONSerializer, lambda client: JSONDeserializer(None, schema_registry_client=client), 'address.json',
    json_schema({'city': {'type': 'string'}}), json_schema({'address': {'$ref': 'address.json'}}))
print(json.dumps(saw))
