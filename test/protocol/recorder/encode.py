"""As Encode.java, with kafka-python, for the versions that Kafka has removed. Fields are matched by their order."""
import json
import sys

from kafka.protocol import admin


def positional(value):
    if isinstance(value, dict):
        value = list(value.values())
    return [positional(inner) for inner in value] if isinstance(value, list) else value


def encode(message):
    schema = getattr(admin, message["type"])[message["version"]].SCHEMA
    return schema.encode(positional(message["json"])).hex()


json.dump([encode(message) for message in json.load(sys.stdin.buffer)], sys.stdout)
