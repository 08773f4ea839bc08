/** Random Protobuf schemas, as text and as descriptors, and random values of them. Nothing here uses the product. */
import type { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'

export const syntaxes = ['proto3', 'proto2', '2023'] as const
type Syntax = (typeof syntaxes)[number]

export interface RandomField {
  readonly name: string
  readonly number: number
  readonly type: string
  /** A `plain` field has no presence, unless it is a message. */
  readonly form: 'plain' | 'optional' | 'repeated' | 'map' | 'oneof'
  readonly keyType: string
  readonly jsonName: string | undefined
}

/** The message Root, which may contain Part. */
export interface RandomSchema {
  readonly syntax: Syntax
  readonly Root: readonly RandomField[]
  readonly Part: readonly RandomField[]
}

const integerTypes = ['int', 'uint', 'sint', 'fixed', 'sfixed'].flatMap((kind) => [`${kind}32`, `${kind}64`])
const keyTypes = [...integerTypes, 'bool', 'string']
const scalarTypes = [...keyTypes, 'bytes', 'float', 'double']
const [timestamp, anyJson] = ['google.protobuf.Timestamp', 'google.protobuf.Value']
const imports = ['google/protobuf/timestamp.proto', 'google/protobuf/struct.proto']
const colors = { RED: 0, GREEN: 1, BLUE: -7 }

const pick = <T>(random: SeededRandom, items: readonly T[]): T => items[random.below(items.length)] as T
const isMessage = (type: string): boolean => type === 'shop.Part' || type.startsWith('google.')

function randomFields(
  random: SeededRandom,
  syntax: Syntax,
  firstNumber: number,
  more: string[],
): RandomField[] {
  const forms = [
    'optional',
    'repeated',
    'map',
    'oneof',
    ...(syntax === 'proto2' ? [] : ['plain', 'plain', 'plain']),
  ]
  const fields = Array.from({ length: 8 }, (_, at): RandomField => {
    const number = firstNumber + at ** 3
    return {
      name: `field_${number}_x`,
      number,
      type: pick(random, [...scalarTypes, 'shop.Color', timestamp, anyJson, ...more]),
      form: pick(random, forms) as RandomField['form'],
      keyType: pick(random, keyTypes),
      jsonName: pick(random, [undefined, `named${number}`]),
    }
  })
  // The members of a oneof are declared together. Fields are written in the order of their numbers all the same.
  return fields.reverse().sort((a, b) => Number(a.form === 'oneof') - Number(b.form === 'oneof'))
}

export const randomSchema = (random: SeededRandom, syntax: Syntax): RandomSchema => ({
  syntax,
  Root: randomFields(random, syntax, 1, ['shop.Part', 'shop.Part']),
  Part: randomFields(random, syntax, 1, []),
})

/** A compatible next version, with wider integers and more fields. */
export function evolved(random: SeededRandom, { syntax, Root, Part }: RandomSchema): RandomSchema {
  const next = (fields: readonly RandomField[]) => [
    ...randomFields(random, syntax, 1000, []).filter(({ form }) => form !== 'oneof'),
    ...fields.map((field) => ({ ...field, type: field.type.replace(/int32/, 'int64') })),
  ]
  return { syntax, Root: next(Root), Part: next(Part) }
}

const isImplicit = ({ form, type }: RandomField, syntax: Syntax): boolean =>
  syntax === '2023' && form === 'plain' && !isMessage(type)

export function textOf(schema: RandomSchema): string {
  const { syntax } = schema
  const line = (field: RandomField): string => {
    const { name, number, type, form, keyType, jsonName } = field
    const hasLabel = form === 'repeated' || (form === 'optional' && syntax !== '2023')
    const options = [
      ...(jsonName === undefined ? [] : [`json_name = "${jsonName}"`]),
      ...(isImplicit(field, syntax) ? ['features.field_presence = IMPLICIT'] : []),
    ]
    const head = form === 'map' ? `map<${keyType}, ${type}>` : `${hasLabel ? form : ''} ${type}`
    return `${head} ${name} = ${number} ${options.length === 0 ? '' : `[${options.join()}]`};`
  }
  const message = (name: 'Root' | 'Part'): string => {
    const members = schema[name].filter(({ form }) => form === 'oneof').map(line)
    const others = schema[name].filter(({ form }) => form !== 'oneof').map(line)
    return `message ${name} { ${others.join(' ')} ${members.length === 0 ? '' : `oneof choice { ${members.join(' ')} }`} }`
  }
  return `${syntax === '2023' ? 'edition' : 'syntax'} = "${syntax}"; package shop;
    ${imports.map((path) => `import "${path}";`).join(' ')} ${message('Root')} ${message('Part')}
    enum Color { ${Object.entries(colors)
      .map(([name, number]) => `${name} = ${number};`)
      .join(' ')} }`
}

/** The FileDescriptorProto that protoc makes of `textOf`, in Protobuf's JSON. */
export function fileOf(schema: RandomSchema): object {
  const { syntax } = schema
  const typed = (type: string) =>
    type.includes('.')
      ? { type: isMessage(type) ? 'TYPE_MESSAGE' : 'TYPE_ENUM', typeName: `.${type}` }
      : { type: `TYPE_${type.toUpperCase()}` }
  const message = (name: 'Root' | 'Part') => {
    const oneofDecl = schema[name].some(({ form }) => form === 'oneof') ? [{ name: 'choice' }] : []
    const nestedType: object[] = []
    const field = schema[name].map((one) => {
      const { number, form, jsonName } = one
      const label = form === 'repeated' || form === 'map' ? 'LABEL_REPEATED' : 'LABEL_OPTIONAL'
      const common = { name: one.name, number, label, jsonName, ...typed(one.type) }
      if (isImplicit(one, syntax)) return { ...common, options: { features: { fieldPresence: 'IMPLICIT' } } }
      if (form === 'oneof') return { ...common, oneofIndex: 0 }
      if (form === 'optional' && syntax === 'proto3')
        return { ...common, proto3Optional: true, oneofIndex: oneofDecl.push({ name: `_${one.name}` }) - 1 }
      if (form !== 'map') return common
      const entry = `Field${number}XEntry`
      const parts = [
        { name: 'key', number: 1, label: 'LABEL_OPTIONAL', ...typed(one.keyType) },
        { name: 'value', number: 2, label: 'LABEL_OPTIONAL', ...typed(one.type) },
      ]
      nestedType.push({ name: entry, field: parts, options: { mapEntry: true } })
      return { ...common, type: 'TYPE_MESSAGE', typeName: `.shop.${name}.${entry}` }
    })
    return { name, field, nestedType, oneofDecl }
  }
  return {
    name: 'shop.proto',
    package: 'shop',
    dependency: imports,
    ...(syntax === '2023' ? { syntax: 'editions', edition: 'EDITION_2023' } : { syntax }),
    messageType: [message('Root'), message('Part')],
    enumType: [{ name: 'Color', value: Object.entries(colors).map(([name, number]) => ({ name, number })) }],
  }
}

/** One value, as the client reads it with `longs: 'bigint'`, and in Protobuf's JSON. */
export interface RandomValue {
  readonly value: unknown
  readonly json: unknown
}

/** @param entriesMax 1 gives a value only one encoding, because the entries of a map have no order */
export function randomValue(
  random: SeededRandom,
  schema: RandomSchema,
  entriesMax: number,
  name: 'Root' | 'Part' = 'Root',
): RandomValue {
  const single = (type: string): RandomValue =>
    type === 'shop.Part' ? randomValue(random, schema, entriesMax, 'Part') : randomScalar(random, type)
  const some = <T>(max: number, item: () => T): T[] => Array.from({ length: pick(random, [0, 1, max]) }, item)
  const chosen = pick(random, [undefined, ...schema[name].filter(({ form }) => form === 'oneof')])
  const fields = schema[name].flatMap((field): [string, RandomValue][] => {
    const { form, type } = field
    if (form === 'map') {
      const keyOf = () => String(randomScalar(random, field.keyType).value)
      return [[field.name, objectOf(some(entriesMax, () => [keyOf(), single(type)]))]]
    }
    if (form === 'repeated') {
      const items = some(3, () => single(type))
      return [[field.name, { value: items.map(({ value }) => value), json: items.map(({ json }) => json) }]]
    }
    const isSet =
      form === 'oneof' ? field === chosen : (form === 'plain' && !isMessage(type)) || random.chance(0.7)
    return isSet ? [[field.name, single(type)]] : []
  })
  return objectOf(fields)
}

const objectOf = (entries: readonly [string, RandomValue][]): RandomValue => ({
  value: Object.fromEntries(entries.map(([key, { value }]) => [key, value])),
  json: Object.fromEntries(entries.map(([key, { json }]) => [key, json])),
})

function randomScalar(random: SeededRandom, type: string): RandomValue {
  const same = (value: unknown) => ({ value, json: value })
  if (type === 'shop.Color') return same(pick(random, Object.keys(colors)))
  if (type === 'bool') return same(random.chance(0.5))
  if (type === 'string') return same(pick(random, ['', '', 'a', '\ufeffgröße\0', '😀'.repeat(40)]))
  if (type === 'bytes') {
    const bytes = Buffer.from(pick(random, ['', '00', 'fffe80']), 'hex')
    return { value: bytes, json: bytes.toString('base64') }
  }
  if (type === 'float' || type === 'double') {
    const number = pick(random, [0, -0, 19.99, 1e-40, -3e38, Number.NaN, Infinity, random.float()])
    const json = Object.is(number, -0) ? '-0.0' : Number.isFinite(number) ? number : `${number}`
    return { value: type === 'float' ? Math.fround(number) : number, json }
  }
  if (type === timestamp) {
    const [seconds, ms] = [pick(random, [0, -1, 1_767_323_045]), pick(random, [0, 5])]
    return {
      value: { seconds: BigInt(seconds), nanos: ms * 1e6 },
      json: new Date(seconds * 1000 + ms).toISOString(),
    }
  }
  if (type === anyJson) {
    return pick<RandomValue>(random, [
      { value: { nullValue: 'NULL_VALUE' }, json: null },
      { value: { numberValue: 0 }, json: 0 },
      { value: { listValue: { values: [{ boolValue: false }] } }, json: [false] },
      { value: { structValue: { fields: { stringValue: { stringValue: '' } } } }, json: { stringValue: '' } },
    ])
  }
  const bits = Number(type.slice(-2))
  const power = 1n << BigInt(Math.floor(random.float() * bits))
  const edge = 1n << BigInt(bits - 1)
  const raw = pick(random, [0n, 0n, -1n, edge, edge - 1n, power, -power, power + 1n])
  const integer = /^(uint|fixed)/.test(type) ? BigInt.asUintN(bits, raw) : BigInt.asIntN(bits, raw)
  return bits === 32 ? same(Number(integer)) : { value: integer, json: `${integer}` }
}
