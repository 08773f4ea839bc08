/** Schemas are stored in the text that Confluent's registry returns, and those of earlier releases are still found. */
import { readFileSync } from 'node:fs'
import t from 'tap'
import { protobufSchema } from '../../src/registry/protobuf/protobuf-compatibility.ts'
import { protobufMeaning } from '../../src/registry/protobuf/protobuf-meaning.ts'
import { parseProtobuf } from '../../src/registry/protobuf/protobuf-schema.ts'
import { schemaRecord } from '../../src/registry/records.ts'
import { namesIn } from '../support/checkout-files.ts'
import { MemoryRegistry } from './memory-registry.ts'

const stored = async (schemaType: string, schema: string, normalize = false): Promise<string> =>
  (await new MemoryRegistry().register('s', { schemaType, schema, normalize })).schema

const tour = `// A tour.
syntax = 'proto3';
option java_package = "com." "depot";
import public "google/protobuf/empty.proto";
package depot;
import "google/protobuf/timestamp.proto";
option go_package = "depot";
service Tours { rpc Get(Tour) returns (stream Stop) { option deprecated = true; } rpc Put(Tour) returns (Tour) {} }
enum Day { option allow_alias = true; TUE = 1; MON = 0; FIRST = 0x0; reserved 7; }
message Tour {
  enum Kind { BUS = 0; }
  oneof end { string town = 5; Stop stop = 4; }
  google.protobuf.Timestamp at = 3 [json_name = "when", deprecated = true]; /* when */
  map<string,Stop> stops = 1 [(confluent.field_meta) = { tags: "A" doc: "it's" tags: "B" }];
  message Leg {}
  reserved 9 to 536870911, 7;
}
message Stop {}`

t.test("Protobuf has Confluent's layout", async (t) => {
  t.equal(
    await stored('PROTOBUF', tour),
    `syntax = "proto3";
package depot;

import "google/protobuf/timestamp.proto";
import public "google/protobuf/empty.proto";

option java_package = "com.depot";
option go_package = "depot";

message Tour {
  reserved 9 to max, 7;

  google.protobuf.Timestamp at = 3 [
    deprecated = true,
    json_name = "when"
  ];
  map<string, Stop> stops = 1 [(confluent.field_meta) = {
    tags: [
      "A",
      "B"
    ],
    doc: "it\\'s"
  }];

  oneof end {
    string town = 5;
    Stop stop = 4;
  }

  message Leg {}
  enum Kind {
    BUS = 0;
  }
}
message Stop {}
enum Day {
  reserved 7;
  option allow_alias = true;
  TUE = 1;
  MON = 0;
  FIRST = 0;
}

service Tours {
  rpc Get (Tour) returns (stream Stop) {
    option deprecated = true;
  };
  rpc Put (Tour) returns (Tour);
}
`,
  )
})

t.test('normalized Protobuf is sorted, and has full names', async (t) => {
  const text = await stored('PROTOBUF', tour, true)
  for (const part of [
    'option go_package = "depot";\noption java_package',
    '  reserved 7;\n  reserved 9 to max;\n\n  map<string, .depot.Stop> stops = 1 [(confluent.field_meta) = {\n    doc:',
    '.google.protobuf.Timestamp at = 3',
    '.depot.Stop stop = 4;\n    string town = 5;',
    'FIRST = 0;\n  MON = 0;\n  TUE = 1;',
    'rpc Get (.depot.Tour) returns (stream .depot.Stop)',
  ])
    t.match(text, part)
  t.equal(await stored('PROTOBUF', text, true), text)
  t.equal(await stored('PROTOBUF', 'syntax = "proto2"; message A {}', true), '\nmessage A {}\n')
})

t.test("normalization recognizes a map as Java's serializers write it", async (t) => {
  const registry = new MemoryRegistry()
  const request = (body: string) => ({
    schemaType: 'PROTOBUF',
    schema: `syntax = "proto3"; package p; message A { ${body} }`,
  })
  await registry.register('s', request('message B {} map<string, B> by_name = 1;'))
  const entry = 'message ByNameEntry { option map_entry = true; string key = 1; .p.A.B value = 2; }'
  const java = request(`repeated .p.A.ByNameEntry by_name = 1; message B {} ${entry}`)
  t.equal((await registry.lookUp('s', { ...java, normalize: true })).version, 1)
})

t.test('no layout changes what a Protobuf schema means, or the index of a message', async (t) => {
  const directory = 'node_modules/protobufjs/google/protobuf/'
  const files = namesIn(directory).filter((name) => name.endsWith('.proto'))
  for (const text of [
    ...files.map((name) => readFileSync(directory + name, 'utf8')),
    'message A { message B {} map<int32, B> m = 1; message C {} optional int32 n = 2 [default = -1]; }',
    'message A { optional group G = 1 { optional int32 a = 2; } message B {} optional group H = 3 {} }',
    'message A { optional string s = 1 [default = \'a"b\']; optional string t = 2 [default = "it\'s"]; }',
    'message A { extensions 10 to 20; extend A { optional int32 x = 10; } } extend A { optional A y = 11; }',
    'enum E { import = 0; package = -1; message = 2; }',
    'edition = "2023"; option features.field_presence = IMPLICIT; message A { int32 a = 1; reserved b; }',
  ]) {
    const schema = parseProtobuf(text, [])
    const again = parseProtobuf(schema.text, [])
    t.equal(again.text, schema.text)
    t.equal(protobufMeaning(again), protobufMeaning(schema))
    t.strictSame(parseProtobuf(protobufSchema.normalize(schema), []).order, schema.order)
  }
})

t.test("format=ignore_extensions keeps only standard options and Confluent's", async (t) => {
  const text = `option (a) = 1; message A { extensions 5; optional int32 a = 1 [(b) = 2, (confluent.field_meta).doc = "d"]; }
    extend A { optional int32 x = 5; }`
  t.equal(
    protobufSchema.format?.(parseProtobuf(text, []), 'ignore_extensions'),
    '\nmessage A {\n  optional int32 a = 1 [(confluent.field_meta).doc = "d"];\n}\n',
  )
})

const stop = JSON.stringify({
  ...{ z: 1, aliases: ['depot.Old', 'other.Halt'], a: { y: 1, x: 2 }, type: 'record', name: 'depot.Stop' },
  fields: [
    { unit: 'm', owner: 'o', name: 'a', order: 'ascending', type: { type: 'string' }, aliases: ['c', 'b'] },
    { name: 'd', type: { type: 'enum', symbols: ['X'], name: 'Kind', namespace: 'depot' } },
    {
      name: 'e',
      type: ['depot.Kind', { scale: 1, b: 1, precision: 2, logicalType: 'decimal', type: 'bytes' }],
    },
  ],
})

t.test('Avro is written as Java writes it, and with sorted properties when it is normalized', async (t) => {
  const expected = (field: string, decimal: string, record: string) =>
    `{"type":"record","name":"Stop","namespace":"depot","fields":[{"name":"a","type":"string",${field}},` +
    '{"name":"d","type":{"type":"enum","name":"Kind","symbols":["X"]}},' +
    `{"name":"e","type":["Kind",{"type":"bytes",${decimal}}]}],${record},"aliases":["Old","other.Halt"]}`
  t.equal(
    await stored('AVRO', stop),
    expected(
      '"aliases":["c","b"],"unit":"m","owner":"o"',
      '"scale":1,"b":1,"precision":2,"logicalType":"decimal"',
      '"z":1,"a":{"y":1,"x":2}',
    ),
  )
  t.equal(
    await stored('AVRO', stop, true),
    expected(
      '"aliases":["b","c"],"owner":"o","unit":"m"',
      '"logicalType":"decimal","precision":2,"scale":1,"b":1',
      '"a":{"x":2,"y":1},"z":1',
    ),
  )
})

t.test('a normalized JSON Schema has sorted keys, and its numbers as they were written', async (t) => {
  t.equal(
    await stored('JSON', '{ "type": "number", "maximum": 2.0 }', true),
    '{"maximum":2.0,"type":"number"}',
  )
})

t.test('a schema in the text of release 82d36b2c keeps its id and its text, under any subject', async (t) => {
  for (const [schemaType, schema] of [
    ['PROTOBUF', 'syntax = "proto3";\n// A stop.\nmessage Stop {\n  string town = 1;\n}'],
    ['AVRO', '{"type":"fixed","name":"a.F","size":1,"aliases":["G"],"z":1,"b":2}'],
    ['JSON', '{"type":"number","maximum":2}'],
  ] as const) {
    for (const normalize of [false, true]) {
      const value = { subject: 's', version: 1, id: 7, schemaType, schema, deleted: false }
      const registry = new MemoryRegistry([schemaRecord('s', 1, value)])
      const request = { schemaType, schema, normalize }
      t.hasStrict(await registry.lookUp('s', request), { id: 7, schema })
      for (const subject of ['s', 'other'])
        t.hasStrict(await registry.register(subject, request), { id: 7, version: 1, schema })
      const rewritten = await stored(schemaType, schema, normalize)
      t.equal((await registry.register('s', { ...request, schema: rewritten })).id, 7)
    }
  }
})
