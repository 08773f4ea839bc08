"""Writes and reads the values of generated.ts with fastavro. Cases come as JSON on stdin, results leave on stdout."""
import datetime
import decimal
import io
import json
import sys
import uuid

import fastavro

EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc)
CONSTRUCTORS = {
    "int": int,
    "float": float,
    "bytes": bytes.fromhex,
    "decimal": decimal.Decimal,
    "date": datetime.date.fromisoformat,
    "uuid": uuid.UUID,
    "time": lambda ms: (EPOCH + datetime.timedelta(milliseconds=ms)).time(),
    "timestamp": lambda ms: EPOCH + datetime.timedelta(milliseconds=ms),
}


def build(value, with_branches):
    if isinstance(value, list):
        return [build(item, with_branches) for item in value]
    if not isinstance(value, dict):
        return value
    if "$" not in value:
        return {key: build(item, with_branches) for key, item in value.items()}
    name, *arguments = value["$"]
    if name != "branch":
        return CONSTRUCTORS[name](*arguments)
    inner = build(arguments[1], with_branches)
    return (arguments[0], inner) if with_branches else inner


def read(encoded, writer, reader=None):
    """Returns text, in which NaN equals NaN and -0 differs from 0."""
    return show(fastavro.schemaless_reader(io.BytesIO(bytes.fromhex(encoded)), writer, reader))


def show(value):
    return json.dumps(value, default=repr, sort_keys=True)


def run(case):
    schema, evolved = fastavro.parse_schema(case["schema"]), fastavro.parse_schema(case["evolved"])
    written = io.BytesIO()
    fastavro.schemaless_writer(written, schema, build(case["value"], True))
    return {
        "written": written.getvalue().hex(),
        "value": show(build(case["value"], False)),
        "read": read(case["written"], schema),
        "resolvedHere": read(case["written"], schema, evolved),
        "resolvedThere": read(case["resolved"], evolved),
    }


if __name__ == "__main__":
    json.dump([run(case) for case in json.load(sys.stdin)], sys.stdout)
