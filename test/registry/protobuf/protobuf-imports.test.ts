/** With `validateFields`, a Protobuf schema may use only the types that it defines or imports. */
import t from 'tap'
import { MemoryRegistry } from '../memory-registry.ts'

const registry = new MemoryRegistry()
const request = (body: string, ...names: string[]) => ({
  schemaType: 'PROTOBUF',
  schema: `syntax = "proto3"; package depot; ${body}`,
  references: names.map((name) => ({ name, subject: name, version: 1 })),
})
const using = (type: string) => `message Tour { map<string, ${type}> stops = 1; }`
await registry.register('stop', request('message Stop {}'))
await registry.register('private', request('import "stop";', 'stop'))
await registry.register('public', request('import public "stop";', 'stop'))
await registry.configure('', { compatibilityLevel: 'NONE' })
await registry.configure('strict', { validateFields: true })

t.test('a type that is not imported is refused only with validateFields', async (t) => {
  for (const one of [
    request(using('Stop'), 'stop'),
    request(using('Nowhere')),
    request(`import "private"; ${using('Stop')}`, 'private'),
    request('message Tour { Stop stop = 1; }', 'stop'),
    request('message A {} service S { rpc Get (A) returns (Stop); }', 'stop'),
    request(using('google.protobuf.Timestamp')),
    request(`import "google/protobuf/duration.proto"; ${using('google.protobuf.Timestamp')}`),
    request(`import "google/protobuf/timestamp.proto"; ${using('google.protobuf.Time')}`),
  ]) {
    await t.rejects(
      registry.register('strict', one),
      { errorCode: 42201, message: /nor imported/ },
      one.schema,
    )
    t.ok(await registry.register('lenient', one))
  }
})

t.test('imported types are accepted', async (t) => {
  const builtins = [
    ['google/protobuf/field_mask', 'google.protobuf.FieldMask'],
    ['google/protobuf/wrappers', '.google.protobuf.UInt64Value'],
    ['google/protobuf/struct', 'google.protobuf.NullValue'],
    ['google/protobuf/descriptor', 'google.protobuf.FieldDescriptorProto.Type'],
    ['google/type/timeofday', 'google.type.TimeOfDay'],
    ['confluent/type/decimal', 'confluent.type.Decimal'],
  ] as const
  for (const one of [
    request(`import "stop"; ${using('Stop')}`, 'stop'),
    request(`import "public"; ${using('.depot.Stop')}`, 'public'),
    request(
      'import "google/protobuf/descriptor.proto"; extend google.protobuf.FieldOptions { string a = 5000; }',
    ),
    ...builtins.map(([file, type]) => request(`import "${file}.proto"; ${using(type)}`)),
  ])
    t.ok(await registry.register('strict', one), one.schema)
})
