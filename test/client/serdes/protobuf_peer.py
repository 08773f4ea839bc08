"""Python's side of protobuf-python.test.ts. Its classes come from descriptors that the test describes in JSON."""
import importlib
import json

from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory
from python_peer import context, registry, serve


def class_of(described):
    file = json_format.ParseDict(described, descriptor_pb2.FileDescriptorProto())
    pool = descriptor_pool.DescriptorPool()
    for path in file.dependency:
        module = importlib.import_module('google.protobuf.' + path.split('/')[-1][:-len('.proto')] + '_pb2')
        pool.AddSerializedFile(module.DESCRIPTOR.serialized_pb)
    pool.AddSerializedFile(file.SerializeToString())
    return message_factory.GetMessageClass(pool.FindMessageTypeByName('shop.Root'))


def handle(case):
    """Reads lograft's records, and writes the values that they should hold."""
    message_class = class_of(case['file'])
    where = context(case['topic'], case['part'])
    serialize = ProtobufSerializer(message_class, registry, {'skip.known.types': True})
    deserialize = ProtobufDeserializer(message_class, {}, registry)
    results = []
    for one in case['records']:
        expected = json_format.Parse(one['json'], message_class())
        read = deserialize(bytes.fromhex(one['hex']), where)
        read.DiscardUnknownFields()
        results.append({
            # Unlike ==, this tells -0 from 0, and takes NaN for NaN.
            'isEqual': read.SerializeToString(deterministic=True) == expected.SerializeToString(deterministic=True),
            'hex': serialize(expected, where).hex(),
            'json': json.dumps(json_format.MessageToDict(expected)),
        })
    return results


serve(handle)
