/**
 * Reads and validates a declaration file, which lists the topics, schemas and seed records of a cluster
 * (docs/reference/declaration-file.md). No broker is needed.
 */
import type { SchemaType } from '../../../client/client.ts'
import { parseChoice } from '../../base/choices.ts'
import { Refused } from '../../base/errors.ts'
import { hasMachine } from '../../broker/partitions/internal-topics.ts'
import { plainValue } from '../../config/plain-values.ts'
import type { Disk } from '../../io/world.ts'
import { queueConfig } from '../../protocol/queues.ts'
import { schemasTopicName } from '../../protocol/schemas-topic.ts'
import { detectSchemaType, schemaTypeNames } from '../../registry/type-detection.ts'
import { DeclarationError, type FileLine } from './declaration-error.ts'
import { besideFile, readDeclaredFile } from './declared-files.ts'
import { type SeedRecord, schemaChoiceKeys, seedRecordsOf } from './seed-records.ts'
import { scalarText, YamlFields } from './yaml-fields.ts'
import { parseYamlTree, type YamlValue, yamlToJson } from './yaml-tree.ts'

export interface ClusterDeclaration {
  readonly schemas: readonly DeclaredSchema[]
  readonly topics: readonly DeclaredTopic[]
}

export interface DeclaredSchema {
  readonly at: FileLine
  readonly subject: string
  readonly schemaType: SchemaType
  readonly schema: string
  readonly references: readonly DeclaredReference[]
  readonly compatibility: string | undefined
}

interface DeclaredReference {
  readonly name: string
  readonly subject: string
  readonly version: number | undefined
}

/** The configs of a queue's group, by name. A value of null means that the config is not set. */
export type GroupConfigs = Readonly<Record<string, string | null>>

export interface TopicFields {
  readonly name: string
  readonly partitions?: number | undefined
  readonly replicationFactor?: number | undefined
  readonly configs: Readonly<Record<string, string>>
  /** The configs of a queue's group. If this is absent, the group of an existing queue is left as it is. */
  readonly groupConfigs?: GroupConfigs | undefined
}

export interface DeclaredTopic extends TopicFields {
  readonly at: FileLine
  readonly configLines: ReadonlyMap<string, FileLine>
  /** The line of the topic stands in for a key that it omits. */
  readonly sizeLines: Readonly<Record<'partitions' | 'replicationFactor', FileLine>>
  readonly records: readonly SeedRecord[]
}

/**
 * @param otherTopics those that the options of the cluster name
 * @throws DeclarationError
 */
export function readDeclaration(
  disk: Disk,
  path: string,
  otherTopics: readonly { readonly name: string }[],
): ClusterDeclaration {
  const root = parseYamlTree(readDeclaredFile(disk, path, { path, line: null }), path)
  if (root.kind === 'null') return { schemas: [], topics: [] }
  const fields = new YamlFields(root, 'the file', ['topics', 'schemas'])
  const schemas = fields.list('schemas').map((value) => schemaOf(value, disk))
  const subjects = new Set<string>()
  for (const { at, subject, references } of schemas) {
    const early = references.find((target) => target.version === undefined && !subjects.has(target.subject))
    if (early !== undefined)
      throw new DeclarationError(at, `declare '${early.subject}' before '${subject}', which refers to it`)
    subjects.add(subject)
  }
  const topics = fields.list('topics').map((value) => topicOf(value, subjects, disk))
  const names = new Set(otherTopics.map(({ name }) => name))
  for (const { at, name } of topics) {
    if (hasMachine(name) || name === schemasTopicName)
      throw new DeclarationError(at, `topic '${name}' is internal: the broker creates it itself`)
    if (names.has(name)) throw new DeclarationError(at, `topic '${name}' is declared twice`)
    names.add(name)
  }
  return { schemas, topics }
}

function schemaOf(at: YamlValue, disk: Disk): DeclaredSchema {
  const fields = new YamlFields(at, 'a schema', [
    'subject',
    'file',
    'schema',
    'type',
    'references',
    'compatibility',
  ])
  const subject = fields.text('subject') ?? fields.missing('subject')
  const [file, inline] = [fields.text('file'), fields.get('schema')]
  let schema: string
  if (file !== undefined && inline === undefined)
    schema = readDeclaredFile(disk, besideFile(at.path, file), fields.get('file') ?? at)
  else if (inline !== undefined && file === undefined) schema = inlineSchema(inline)
  else throw new DeclarationError(at, "a schema needs either the key 'file' or the key 'schema'")
  const type = fields.text('type') ?? detectSchemaType(schema, file)
  if (type === null)
    throw new DeclarationError(
      at,
      "the format of this schema is unclear, so it needs the key 'type': avro, protobuf or json",
    )
  return {
    at,
    subject,
    schema,
    schemaType: parseChoice(type, schemaTypeNames) ?? fields.invalid('type', 'avro, protobuf or json'),
    references: fields.list('references').map(referenceOf),
    compatibility: fields.text('compatibility'),
  }
}

/** A single word is the name of an Avro type, whose quotes YAML has removed. */
function inlineSchema(value: YamlValue): string {
  return value.kind === 'string' && !/^[\w.]+$/.test(value.text) ? value.text : yamlToJson(value)
}

function referenceOf(at: YamlValue): DeclaredReference {
  const fields = new YamlFields(at, 'a reference', ['name', 'subject', 'version'])
  return {
    name: fields.text('name') ?? fields.missing('name'),
    subject: fields.text('subject') ?? fields.missing('subject'),
    version: fields.integer('version', 1),
  }
}

function topicOf(at: YamlValue, subjects: ReadonlySet<string>, disk: Disk): DeclaredTopic {
  if ('text' in at) {
    const sizeLines = { partitions: at, replicationFactor: at }
    return {
      at,
      name: scalarText(at, 'a topic'),
      configs: {},
      configLines: new Map(),
      sizeLines,
      records: [],
    }
  }
  const fields = new YamlFields(at, 'a topic', [
    'name',
    'partitions',
    'replicationFactor',
    'configs',
    'groupConfigs',
    'records',
    ...schemaChoiceKeys,
  ])
  const name = fields.text('name') ?? fields.missing('name')
  const entries = fields.entries('configs')
  const configs = Object.fromEntries(
    entries.map(([config, { value }]) => [config, configText(value, config)]),
  )
  const group = fields.get('groupConfigs')
  if (group !== undefined && configs[queueConfig]?.toLowerCase() !== 'true')
    throw new DeclarationError(group, `groupConfigs is for queues, so the topic needs ${queueConfig}: true`)
  const groupEntries = fields.entries('groupConfigs')
  const groupConfigs = Object.fromEntries(
    groupEntries.map(([config, { value }]) => [config, groupConfigText(value, config)]),
  )
  const records = seedRecordsOf(name, fields, subjects, disk)
  // The broker would reject the whole batch, which would not tell the line.
  const keyless = configs['cleanup.policy']?.includes('compact') && records.find(({ key }) => key === null)
  if (keyless) throw new DeclarationError(keyless.at, 'a record of a compacted topic needs a key')
  return {
    at,
    name,
    partitions: fields.integer('partitions', 1),
    replicationFactor: fields.integer('replicationFactor', 1),
    configs,
    ...(group !== undefined && { groupConfigs }),
    configLines: new Map([...entries, ...groupEntries].map(([config, { key }]) => [config, key])),
    sizeLines: {
      partitions: fields.get('partitions') ?? at,
      replicationFactor: fields.get('replicationFactor') ?? at,
    },
    records,
  }
}

/** A value that was forgotten must not unset a config, so null has to be written out. */
function groupConfigText(value: YamlValue, config: string): string | null {
  return value.kind === 'null' && value.text !== '' ? null : configText(value, config)
}

function configText(value: YamlValue, config: string): string {
  const items = (value.kind === 'list' ? value.items : [value]).map((item) => scalarText(item, config))
  try {
    return plainValue(config, items.join())
  } catch (cause) {
    throw cause instanceof Refused ? new DeclarationError(value, cause.detail, { cause }) : cause
  }
}
