/** Translates a record in YAML to the JSON notation, which lacks unquoted text, `!!binary` and ordered maps. */
import {
  encodingNamed,
  headerMembers,
  type Part,
  recordMembers,
  type Written,
} from '../../notation/members.ts'
import { JsonSpan } from '../../registry/json-span.ts'
import { type Json, type JsonObject, parseMarked } from '../../registry/json-text.ts'
import { YamlFields } from './yaml-fields.ts'
import { type YamlValue, yamlToJson } from './yaml-tree.ts'

/**
 * @param hasSchema whether a subject serializes a part, which then becomes a string of JSON text
 * @throws DeclarationError
 */
export function recordOfYaml(fields: YamlFields<string>, hasSchema: (part: Part) => boolean): Written {
  if ((fields.get('value') ?? fields.get('valueBase64')) === undefined) fields.missing('value')
  const headers =
    fields.get('headers')?.kind === 'list'
      ? fields
          .list('headers')
          .map((item) =>
            membersOf(new YamlFields(item, 'a header', headerMembers), headerMembers, () => false),
          )
      : fields.entries('headers').map(([name, { value }]) => ({ name, ...contentOf('value', value, false) }))
  return {
    ...membersOf(
      fields,
      recordMembers.filter((name) => name !== 'headers'),
      hasSchema,
    ),
    headers,
  }
}

function membersOf(
  fields: YamlFields<string>,
  names: readonly string[],
  hasSchema: (part: Part) => boolean,
): Record<string, Written> {
  const members: Record<string, Written> = {}
  for (const name of names) {
    const value = fields.get(name)
    if (value === undefined) continue
    if (name !== 'key' && name !== 'value')
      members[name] = value.kind === 'number' ? value.text : jsonOf(value)
    else if (isDecodedJson(fields, name)) members[name] = decodedOf(value)
    else
      Object.assign(
        members,
        contentOf(name, value, hasSchema(name) && fields.get(`${name}Encoding`) === undefined),
      )
  }
  return members
}

const jsonOf = (value: YamlValue): Json => parseMarked(yamlToJson(value))

/** Lists and objects stay text, because parsing would put the keys that are integers first. */
function decodedOf(value: YamlValue): Written {
  const span = JsonSpan.of(yamlToJson(value))
  return span.depth > 0 ? span : jsonOf(value)
}

function isDecodedJson(fields: YamlFields<string>, part: Part): boolean {
  const encoding = encodingNamed(fields.text(`${part}Encoding`))
  if (encoding !== undefined) return encoding === 'json' || encoding === 'schema'
  return [`${part}SchemaId`, `${part}Base64`, 'offset'].some((name) => fields.get(name) !== undefined)
}

function contentOf(part: Part, value: YamlValue, hasSchema: boolean): JsonObject {
  if (value.kind === 'null') return { [part]: null }
  if (value.kind === 'binary') return { [`${part}Base64`]: value.text }
  return { [part]: 'text' in value && !hasSchema ? value.text : yamlToJson(value) }
}
