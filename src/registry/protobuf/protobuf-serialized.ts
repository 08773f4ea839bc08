/**
 * Protobuf schemas as descriptors, which Python's deserializer asks for. Of the custom options, only
 * Confluent's are carried over.
 */
import type protobuf from 'protobufjs'
import { mapEntryName } from '../../formats/protobuf/protobuf-order.ts'
import type {
  DescriptorOptions,
  EnumDescriptor,
  FieldDescriptor,
  MessageDescriptor,
  NumberRange,
} from './protobuf-descriptor.ts'
import { defaultValueOf } from './protobuf-literals.ts'
import { FileDescriptorProto, isMetaOption, metaOfOption } from './protobuf-meta.ts'
import { definitionOf, isMessage, isScalar, type ProtobufSchema, qualifiedType } from './protobuf-schema.ts'

/** A FileDescriptorProto in base64. */
export function descriptorOf(schema: ProtobufSchema): string {
  const { packageName, syntax, imports, publicImports, declarations } = schema
  const file = {
    package: packageName,
    ...(syntax.startsWith('proto') ? { syntax } : { syntax: 'editions', edition: `EDITION_${syntax}` }),
    dependency: imports,
    options: camelCase({ ...schema.options, features: schema.features }),
    publicDependency: imports.flatMap((name, index) => (publicImports.includes(name) ? [index] : [])),
    ...declared(schema, declarations, packageName),
  }
  return Buffer.from(FileDescriptorProto.encode(FileDescriptorProto.fromObject(file)).finish()).toString(
    'base64',
  )
}

function declared(schema: ProtobufSchema, declarations: ProtobufSchema['declarations'], scope: string) {
  const messages: MessageDescriptor[] = []
  const enums: EnumDescriptor[] = []
  for (const [name, given] of Object.entries(declarations)) {
    const one = scope === schema.packageName ? withoutFeatures(given, schema.features) : given
    if (isMessage(one)) messages.push(messageOf(schema, name, one, scope === '' ? name : `${scope}.${name}`))
    else if ('values' in one) {
      const value = Object.entries(one.values).map(([name, number]) => ({
        name,
        number,
        options: camelCase(
          (one as { valuesOptions?: Record<string, DescriptorOptions> }).valuesOptions?.[name],
        ),
      }))
      const { reserved = [] } = one as Pick<protobuf.IType, 'reserved'>
      enums.push({
        name,
        value,
        options: camelCase(one.options),
        reservedRange: rangesOf(reserved, 0),
        reservedName: reserved.filter((name) => typeof name === 'string'),
      })
    }
  }
  return { messageType: messages, enumType: enums }
}

/** Removes the features that a declaration only inherits from its file. */
function withoutFeatures(
  declaration: protobuf.AnyNestedObject,
  inherited: DescriptorOptions,
): protobuf.AnyNestedObject {
  const { options } = declaration
  const own = Object.entries(options?.features ?? {}).filter(([name, value]) => inherited[name] !== value)
  return { ...declaration, options: { ...options, features: Object.fromEntries(own) } }
}

/** @param pastEnd 1 for a message, whose ranges exclude their end, and 0 for an enum */
const rangesOf = (all: readonly (number[] | string)[], pastEnd: number): NumberRange[] =>
  all.flatMap((one) =>
    typeof one === 'string' ? [] : [{ start: one[0] ?? 0, end: (one[1] ?? 0) + pastEnd }],
  )

function messageOf(
  schema: ProtobufSchema,
  name: string,
  message: protobuf.IType,
  scope: string,
): MessageDescriptor {
  const { packageName } = schema
  const { messageType, enumType } = declared(schema, message.nested ?? {}, scope)
  // The oneofs that stand for `optional` in proto3 come last.
  const oneofs = Object.entries(message.oneofs ?? {}).sort(
    ([, a], [, b]) => Number(isSynthetic(message, a)) - Number(isSynthetic(message, b)),
  )
  const oneofIndexes = new Map(oneofs.flatMap(([, { oneof }], index) => oneof.map((name) => [name, index])))
  const entries: MessageDescriptor[] = []
  const localName = packageName === '' ? scope : scope.slice(packageName.length + 1)
  const order = schema.order.withMaps.get(localName) ?? []
  const field = Object.entries(message.fields).map(([name, one]): FieldDescriptor => {
    const oneofIndex = oneofIndexes.get(name)
    const isOptional = one.options?.proto3_optional === true
    const defaultValue = defaultValueOf(one)
    const common = {
      name,
      number: one.id,
      options: camelCase(one.options),
      ...(oneofIndex === undefined ? {} : { oneofIndex }),
      ...(isOptional ? { proto3Optional: true } : {}),
      ...(defaultValue === undefined ? {} : { defaultValue }),
      ...(one.options?.json_name === undefined ? {} : { jsonName: String(one.options.json_name) }),
    }
    if (!('keyType' in one)) {
      const label = `LABEL_${(one.rule ?? 'optional').toUpperCase()}`
      const type = typeFields(schema, one.type, scope)
      // protobufjs changes only the first letter of a group's name.
      return { ...common, label, ...type, name: type.type === 'TYPE_GROUP' ? name.toLowerCase() : name }
    }
    const entry = mapEntryName(name)
    entries.push({
      ...emptyMessage,
      name: entry,
      field: [
        {
          name: 'key',
          number: 1,
          label: 'LABEL_OPTIONAL',
          ...typeFields(schema, String(one.keyType), scope),
        },
        { name: 'value', number: 2, label: 'LABEL_OPTIONAL', ...typeFields(schema, one.type, scope) },
      ],
      options: { mapEntry: true },
    })
    return { ...common, label: 'LABEL_REPEATED', type: 'TYPE_MESSAGE', typeName: `.${scope}.${entry}` }
  })
  const reserved = message.reserved ?? []
  return {
    name,
    field,
    nestedType: [...messageType, ...entries].sort((a, b) => order.indexOf(a.name) - order.indexOf(b.name)),
    enumType,
    oneofDecl: oneofs.map(([name]) => ({ name })),
    options: camelCase(message.options),
    extensionRange: rangesOf(message.extensions ?? [], 1),
    reservedRange: rangesOf(reserved, 1),
    reservedName: reserved.filter((one): one is string => typeof one === 'string'),
  }
}

const emptyMessage = {
  nestedType: [],
  enumType: [],
  extensionRange: [],
  oneofDecl: [],
  reservedRange: [],
  reservedName: [],
}

const isSynthetic = ({ fields }: protobuf.IType, { oneof }: protobuf.IOneOf): boolean =>
  oneof.some((name) => fields[name]?.options?.proto3_optional === true)

/** Describes a field's type. For one that is defined elsewhere it gives only the name, which the reader resolves. */
function typeFields(
  schema: ProtobufSchema,
  type: string,
  scope: string,
): Pick<FieldDescriptor, 'type' | 'typeName'> {
  if (isScalar(type)) return { type: `TYPE_${type.toUpperCase()}` }
  const found = definitionOf(schema, type, scope)
  if (found === undefined) return { typeName: qualifiedType(schema, type, scope) ?? type }
  const kind = found.message === null ? 'ENUM' : found.message.group === true ? 'GROUP' : 'MESSAGE'
  return { type: `TYPE_${kind}`, typeName: `.${found.name}` }
}

function camelCase(options?: DescriptorOptions): DescriptorOptions {
  if (options === undefined) return {}
  const known = Object.entries(options).filter(
    ([name, value]) =>
      /^[a-z_]+$/.test(name) && typeof value !== 'object' && !['json_name', 'proto3_optional'].includes(name),
  )
  const metas = Object.entries(options).filter(([name]) => isMetaOption(name))
  const features = camelCase(options.features as DescriptorOptions | undefined)
  return Object.fromEntries([
    ...(Object.keys(features).length === 0 ? [] : [['features', features]]),
    ...known.map(([name, value]) => [name.replace(/_([a-z])/g, (_, letter) => letter.toUpperCase()), value]),
    ...metas.map(([name, values]) => [name, metaOfOption(values as object[])]),
  ])
}
