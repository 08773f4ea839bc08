// Round trips with references in each format through a published client; prints what it has read.
// Arguments: the registry's address, the client's package, and the node_modules directory that has it.
const [url, packageName, modules] = process.argv.slice(2)
const load = require('node:module').createRequire(`${modules}/`)

const address = { city: 'Oslo' }
const references = (format, name) => [{ name, subject: `address-${format}`, version: 1 }]
const record = (name, field, type) =>
  JSON.stringify({ type: 'record', name, namespace: 'shop', fields: [{ name: field, type }] })
const object = ($id, properties) => JSON.stringify({ $id, type: 'object', properties })
const schemas = {
  AVRO: {
    part: record('Address', 'city', 'string'),
    whole: record('Order', 'address', 'shop.Address'),
    name: 'shop.Address',
  },
  JSON: {
    part: object('https://shop.test/address', { city: { type: 'string' } }),
    whole: object('https://shop.test/order', { address: { $ref: 'https://shop.test/address' } }),
    name: 'https://shop.test/address',
  },
  PROTOBUF: {
    part: 'syntax = "proto3"; package shop; message Address { string city = 1; }',
    whole: 'syntax = "proto3"; package shop; import "address.proto"; message Order { Address address = 1; }',
    name: 'address.proto',
  },
}

/** Each step has a client of its own, so that no schema comes from a cache. */
async function kafkajs(type, { part, whole, name }) {
  const { SchemaRegistry } = load(packageName)
  const client = () => new SchemaRegistry({ host: url })
  await client().register({ type, schema: part }, { subject: `address-${type}` })
  const schema = { type, schema: whole, references: references(type, name) }
  const { id } = await client().register(schema, { subject: `${type}-value` })
  return await client().decode(await client().encode(id, { address }))
}

async function confluent(schemaType, { part, whole, name }) {
  const library = load('@confluentinc/schemaregistry')
  const client = () => new library.SchemaRegistryClient({ baseURLs: [url] })
  const prefix = { AVRO: 'Avro', JSON: 'Json', PROTOBUF: 'Protobuf' }[schemaType]
  const serde = (role, config) => new library[prefix + role](client(), library.SerdeType.VALUE, config)
  await client().register(`address-${schemaType}`, { schemaType, schema: part })
  const schema = { schemaType, schema: whole, references: references(schemaType, name) }
  await client().register(`${schemaType}-value`, schema)
  if (schemaType !== 'PROTOBUF') {
    const bytes = await serde('Serializer', { useLatestVersion: true }).serialize(schemaType, { address })
    return await serde('Deserializer', {}).deserialize(schemaType, bytes)
  }
  // This serializer registers the descriptors of its classes, with their imports as references.
  const { registry, message } = compiledOrder()
  const bytes = await serde('Serializer', { autoRegisterSchemas: true, registry }).serialize(
    'compiled',
    message,
  )
  const latest = await serde('Serializer', { useLatestVersion: true, registry }).serialize(
    schemaType,
    message,
  )
  await serde('Deserializer', {}).deserialize(schemaType, latest)
  return await serde('Deserializer', {}).deserialize('compiled', bytes)
}

function compiledOrder() {
  const { create, createFileRegistry, createMutableRegistry } = load('@bufbuild/protobuf')
  const { FileDescriptorSetSchema, FieldDescriptorProto_Type: Type } = load('@bufbuild/protobuf/wkt')
  const fileOf = (name, message, field, dependency) => ({
    ...{ name, package: 'shop', syntax: 'proto3', dependency },
    messageType: [{ name: message, field: [{ number: 1, label: 1, jsonName: field.name, ...field }] }],
  })
  const file = [
    fileOf('address.proto', 'Address', { name: 'city', type: Type.STRING }, []),
    fileOf('order.proto', 'Order', { name: 'address', type: Type.MESSAGE, typeName: '.shop.Address' }, [
      'address.proto',
    ]),
  ]
  const files = createFileRegistry(create(FileDescriptorSetSchema, { file }))
  return {
    registry: createMutableRegistry(files),
    message: create(files.getMessage('shop.Order'), { address }),
  }
}

async function main() {
  const roundTrip = packageName === '@confluentinc/schemaregistry' ? confluent : kafkajs
  const read = {}
  for (const [format, texts] of Object.entries(schemas))
    read[format] = (await roundTrip(format, texts)).address.city
  console.log(JSON.stringify(read))
}

void main()
