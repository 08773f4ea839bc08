/**
 * Confluent's option with documentation, parameters and tags, in descriptors. Rules find the fields to encrypt by its
 * tags, and serializers find the scale of a decimal in its parameters.
 * @source confluent/meta.proto
 */
import protobuf from 'protobufjs'
import { descriptorRoot } from '../../formats/protobuf/protobuf-builtins.ts'
import { unquote } from './protobuf-literals.ts'

interface Meta {
  readonly doc?: string
  readonly params?: Readonly<Record<string, string>>
  readonly tags?: readonly string[]
}

/** As `CustomOptions` restores it: all values of each field, as literals. */
interface MetaOption {
  readonly doc?: readonly string[]
  readonly params?: readonly { readonly key?: readonly string[]; readonly value?: readonly string[] }[]
  readonly tags?: readonly string[]
}

const extensionNumber = 1088
const optionsTypes = {
  '(confluent.file_meta)': 'FileOptions',
  '(confluent.message_meta)': 'MessageOptions',
  '(confluent.field_meta)': 'FieldOptions',
  '(confluent.enum_meta)': 'EnumOptions',
  '(confluent.enum_value_meta)': 'EnumValueOptions',
}

/**
 * Builds a copy of the descriptor type, because the application may use protobufjs's own. Each option is a field with
 * the option's name.
 */
export const FileDescriptorProto = ((): protobuf.Type => {
  const root = protobuf.Root.fromJSON(descriptorRoot.toJSON())
  const source =
    'syntax = "proto3"; message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; }'
  protobuf.parse(source, root)
  for (const [name, type] of Object.entries(optionsTypes))
    root.lookupType(type).add(new protobuf.Field(name, extensionNumber, '.Meta'))
  return root.resolveAll().lookupType('FileDescriptorProto')
})()

export const isMetaOption = (name: string): boolean => Object.hasOwn(optionsTypes, name)

/** JSON's escapes are valid in Protobuf, too. */
const quote = (text: string): string => JSON.stringify(text)

export function metaToText({ doc, params = {}, tags = [] }: Meta): string {
  const entries = Object.entries(params).map(
    ([key, value]) => `{ key: ${quote(key)}, value: ${quote(value)} }`,
  )
  const fields = [
    ...(doc ? [`doc: ${quote(doc)}`] : []),
    ...(entries.length > 0 ? [`params: [${entries.join(', ')}]`] : []),
    ...(tags.length > 0 ? [`tags: [${tags.map(quote).join(', ')}]`] : []),
  ]
  return `{ ${fields.join(', ')} }`
}

export function metaOfOption(values: readonly MetaOption[]): Meta {
  const params = values.flatMap(({ params = [] }) => params)
  return {
    doc: unquote(values.flatMap(({ doc = [] }) => doc).at(-1)),
    params: Object.fromEntries(
      params.map(({ key, value }) => [unquote(key?.at(-1)), unquote(value?.at(-1))]),
    ),
    tags: values.flatMap(({ tags = [] }) => tags).map(unquote),
  }
}
