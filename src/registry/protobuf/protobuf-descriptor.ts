/**
 * Descriptors of Protobuf schemas, which Python's serializer sends, as text. Of the custom options, only
 * Confluent's are carried over: the names and types of others are unknown here.
 * @source google/protobuf/descriptor.proto
 */
import protobuf from 'protobufjs'
import { FileDescriptorProto, isMetaOption, metaToText } from './protobuf-meta.ts'

export type DescriptorOptions = Readonly<Record<string, unknown>>

export interface FieldDescriptor {
  readonly name: string
  readonly number: number
  readonly label?: string
  readonly type?: string
  readonly typeName?: string
  readonly extendee?: string
  readonly defaultValue?: string
  readonly jsonName?: string
  readonly oneofIndex?: number
  readonly proto3Optional?: boolean
  readonly options?: DescriptorOptions
}

export interface NumberRange {
  readonly start: number
  readonly end: number
}

export interface EnumDescriptor {
  readonly name: string
  readonly value: readonly {
    readonly name: string
    readonly number: number
    readonly options?: DescriptorOptions
  }[]
  readonly options?: DescriptorOptions
  /** The ends of the ranges are inclusive. */
  readonly reservedRange: readonly NumberRange[]
  readonly reservedName: readonly string[]
}

export interface MessageDescriptor {
  readonly name: string
  readonly field: readonly FieldDescriptor[]
  readonly extension?: readonly FieldDescriptor[]
  readonly nestedType: readonly MessageDescriptor[]
  readonly enumType: readonly EnumDescriptor[]
  readonly extensionRange: readonly NumberRange[]
  readonly oneofDecl: readonly { readonly name: string }[]
  readonly options?: DescriptorOptions
  /** The ends of the ranges are exclusive. */
  readonly reservedRange: readonly NumberRange[]
  readonly reservedName: readonly string[]
}

export interface ServiceDescriptor {
  readonly name: string
  readonly method: readonly {
    readonly name: string
    readonly inputType: string
    readonly outputType: string
    readonly clientStreaming?: boolean
    readonly serverStreaming?: boolean
  }[]
}

export interface FileDescriptor {
  readonly package?: string
  readonly dependency: readonly string[]
  readonly publicDependency: readonly number[]
  readonly messageType: readonly MessageDescriptor[]
  readonly enumType: readonly EnumDescriptor[]
  readonly extension?: readonly FieldDescriptor[]
  readonly service: readonly ServiceDescriptor[]
  readonly options?: DescriptorOptions
  readonly syntax?: string
  readonly edition?: string
}

/**
 * @param base64 a FileDescriptorProto
 * @param isEarlier returns the text that releases up to 0.10 stored, by which a repeated registration finds its id. It
 * lacks `json_name` and what enums reserve, and escapes a default of bytes twice.
 */
export function textOfDescriptor(base64: string, isEarlier = false): string {
  const file = decode(base64)
  const { syntax = 'proto2', edition = '', dependency, publicDependency } = file
  const writer = new Writer(syntax, isEarlier)
  return [
    syntax === 'editions' ? `edition = "${edition.replace('EDITION_', '')}";` : `syntax = "${syntax}";`,
    file.package ? `package ${file.package};` : '',
    ...dependency.map((name, n) => `import ${publicDependency.includes(n) ? 'public ' : ''}"${name}";`),
    ...statements(file.options),
    ...file.messageType.map((message) => writer.message(message)),
    ...file.enumType.map((declared) => writer.enum(declared)),
    ...(file.extension ?? []).map((field) => writer.extension(field)),
    ...file.service.map((service) => writer.service(service)),
  ].join('\n')
}

function decode(base64: string): FileDescriptor {
  try {
    const decoded = FileDescriptorProto.decode(Buffer.from(base64, 'base64'))
    return FileDescriptorProto.toObject(decoded, { enums: String, arrays: true }) as FileDescriptor
  } catch (error) {
    throw new Error('it is neither a Protobuf source nor a FileDescriptorProto in base64', { cause: error })
  }
}

class Writer {
  readonly #syntax: string
  readonly #isEarlier: boolean

  constructor(syntax: string, isEarlier: boolean) {
    this.#syntax = syntax
    this.#isEarlier = isEarlier
  }

  /** @param head the words before the block */
  message(message: MessageDescriptor, head = `message ${message.name}`): string {
    const { field, nestedType, oneofDecl } = message
    const isMember = (one: FieldDescriptor): boolean =>
      one.oneofIndex !== undefined && one.proto3Optional !== true
    const places = new Map(nestedType.map((nested, place) => [nested.name, place]))
    const placeOf = ({ typeName }: FieldDescriptor): number =>
      places.get(typeName?.split('.').at(-1) ?? '') ?? -1
    const groups = field.filter(({ type }) => type === 'TYPE_GROUP')
    const written = new Set(groups.map((one) => nestedType[placeOf(one)]))
    const nestedBefore = (end: number): string[] =>
      nestedType.slice(0, end).flatMap((nested) => {
        if (isEntry(nested) || written.has(nested)) return []
        written.add(nested)
        return [this.message(nested)]
      })
    // A map or group keeps its position among the nested messages: serializers refer to them by index, and it counts as one.
    const withItsMessage = (one: FieldDescriptor): string[] => {
      const place = placeOf(one)
      const own = nestedType[place]
      if (own === undefined || !(isEntry(own) || one.type === 'TYPE_GROUP')) return [this.#field(one)]
      return [...nestedBefore(place), isEntry(own) ? this.#map(one, own) : this.#field(one, own)]
    }
    return [
      `${head} {`,
      ...statements(message.options),
      ...message.reservedRange.map(({ start, end }) => `reserved ${rangeText(start, end - 1)};`),
      ...this.#reservedNames(message.reservedName),
      ...message.extensionRange.map(({ start, end }) => `extensions ${rangeText(start, end - 1)};`),
      ...field.filter((one) => !isMember(one)).flatMap(withItsMessage),
      ...oneofDecl.map((oneof, index) => {
        const members = field.filter((one) => isMember(one) && one.oneofIndex === index)
        const text = members.map((one) => this.#field(one)).join(' ')
        return text === '' ? '' : `oneof ${oneof.name} { ${text} }`
      }),
      ...nestedBefore(nestedType.length),
      ...message.enumType.map((declared) => this.enum(declared)),
      ...(message.extension ?? []).map((one) => this.extension(one)),
      '}',
    ].join('\n')
  }

  enum({ name, value, options, reservedRange, reservedName }: EnumDescriptor): string {
    const values = value.map((one) => `${one.name} = ${one.number}${inBrackets(optionsText(one.options))};`)
    const reserved = [
      ...reservedRange.map(({ start, end }) => `reserved ${rangeText(start, end)};`),
      ...this.#reservedNames(reservedName),
    ]
    return [
      `enum ${name} {`,
      ...statements(options),
      ...(this.#isEarlier ? [] : reserved),
      ...values,
      '}',
    ].join('\n')
  }

  #reservedNames(names: readonly string[]): string[] {
    return names.map((name) => `reserved ${this.#syntax === 'editions' ? name : `"${name}"`};`)
  }

  extension(field: FieldDescriptor): string {
    return `extend ${field.extendee} { ${this.#field(field)} }`
  }

  service({ name, method }: ServiceDescriptor): string {
    const stream = (isStream: boolean | undefined): string => (isStream === true ? 'stream ' : '')
    const methods = method.map(
      ({ name, inputType, outputType, clientStreaming, serverStreaming }) =>
        `rpc ${name} (${stream(clientStreaming)}${inputType}) returns (${stream(serverStreaming)}${outputType});`,
    )
    return [`service ${name} {`, ...methods, '}'].join('\n')
  }

  /** @param group the field's message, which a group declares in its block */
  #field(field: FieldDescriptor, group?: MessageDescriptor): string {
    const isOptional =
      this.#syntax === 'proto2' ? field.oneofIndex === undefined : field.proto3Optional === true
    const label = field.label === 'LABEL_OPTIONAL' ? (isOptional ? 'optional ' : '') : `${labelOf(field)} `
    if (field.type !== 'TYPE_GROUP') return `${label}${typeOf(field)} ${this.#nameAndNumber(field)}`
    if (group === undefined)
      throw new Error(`the group '${field.name}' is in a oneof or an extension, which is not supported`)
    return this.message(group, `${label}group ${group.name} = ${field.number}`)
  }

  #map(field: FieldDescriptor, { field: [key, value] }: MessageDescriptor): string {
    if (key === undefined || value === undefined) return ''
    return `map<${typeOf(key)}, ${typeOf(value)}> ${this.#nameAndNumber(field)}`
  }

  #nameAndNumber({ name, number, type, defaultValue, jsonName, options }: FieldDescriptor): string {
    const all = optionsText(options)
    // protoc may also list the JSON name that follows from the field's own.
    if (jsonName !== undefined && jsonName !== protobuf.util.jsonName(name) && !this.#isEarlier)
      all.push(`json_name = ${JSON.stringify(jsonName)}`)
    if (defaultValue !== undefined) all.unshift(`default = ${this.#literal(type, defaultValue)}`)
    return `${name} = ${number}${inBrackets(all)};`
  }

  #literal(type: string | undefined, value: string): string {
    // A descriptor has bytes with their escapes.
    if (type === 'TYPE_BYTES' && !this.#isEarlier) return `"${value}"`
    return type === 'TYPE_STRING' || type === 'TYPE_BYTES' ? JSON.stringify(value) : value
  }
}

const isEntry = ({ options }: MessageDescriptor): boolean => options?.mapEntry === true

const labelOf = ({ label = '' }: FieldDescriptor): string => label.slice('LABEL_'.length).toLowerCase()
const typeOf = ({ type = '', typeName }: FieldDescriptor): string =>
  typeName ?? type.slice('TYPE_'.length).toLowerCase()
const rangeText = (first: number, last: number): string =>
  first === last ? `${first}` : `${first} to ${last}`

/** The options whose values are enum names, and are therefore written without quotes. */
const enumOptions = new Set(['optimizeFor', 'ctype', 'jstype'])

const snakeCase = (name: string): string => name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)

function optionsText(options: DescriptorOptions = {}): string[] {
  return Object.entries(options).flatMap(([name, value]) => {
    if (isMetaOption(name)) return `${name} = ${metaToText(value as object)}`
    if (name === 'features')
      return Object.entries(value as object).flatMap(([feature, choice]) =>
        typeof choice === 'string' ? `features.${snakeCase(feature)} = ${choice}` : [],
      )
    if (name === 'mapEntry' || typeof value === 'object') return []
    return `${snakeCase(name)} = ${typeof value === 'string' && !enumOptions.has(name) ? JSON.stringify(value) : value}`
  })
}

const statements = (options?: DescriptorOptions): string[] =>
  optionsText(options).map((option) => `option ${option};`)

const inBrackets = (options: readonly string[]): string =>
  options.length === 0 ? '' : ` [${options.join(', ')}]`
