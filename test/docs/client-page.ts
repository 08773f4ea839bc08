/** docs/reference/client.md, generated from the TSDoc of the client's public types and from its defaults. */
import { settingsOf } from '../../client/base/settings.ts'
import { consumerSettingsOf } from '../../client/consumer/consumer-settings.ts'
import { producerSettingsOf } from '../../client/producer/producer-settings.ts'
import { shareSettingsOf } from '../../client/share/share-settings.ts'
import { type Declaration, declarationSection, declarationsOf } from './declarations.ts'
import { cell, markdownTable } from './markdown.ts'

const client = settingsOf({ bootstrap: 'localhost' })
const share = shareSettingsOf({ groupId: 'g', topics: ['jobs'] })

/** A default is left out where it depends on the machine or on another option; the comment then states it. */
export const defaults: Readonly<Record<string, object>> = {
  ClientOptions: { ...client, bootstrap: null, compressionThreadsMax: null, openTelemetry: true },
  ProducerOptions: {
    ...producerSettingsOf({}, client),
    acks: 'all',
    requestTimeoutMs: null,
  },
  ConsumerOptions: {
    ...consumerSettingsOf({ topics: ['orders'] }),
    ...{ topics: null, from: null, offsetReset: null, autoCommit: null, rebalanceTimeoutMs: null },
  },
  HandlerOptions: share,
  ShareConsumerOptions: { ...share, groupId: null, topics: null },
}

// biome-ignore format: one line per chapter
const chapters = {
  'Connecting': ['Client', 'ClientOptions', 'PasswordOptions', 'OAuthBearerOptions', 'BearerToken', 'ClientEvents'],
  'Producing': ['Producer', 'ProducerOptions', 'ProducerRecord', 'RecordMetadata', 'Append', 'Transaction'],
  'Consuming': ['Consumer', 'ConsumerOptions', 'RebalanceHooks', 'ConsumerRecord', 'ConsumerPosition'],
  'Handlers': ['HandlerOptions', 'HandlerContext', 'DeliveredRecord', 'DeadLetterOptions', 'FailedDelivery', 'FailureDescription', 'FailureCause'],
  'Queues': ['QueueOptions', 'CreatedQueue', 'QueueDescription', 'DeleteQueueOptions', 'DeletedQueue', 'ShareConsumer', 'ShareConsumerOptions', 'JobContext', 'Acknowledgement'],
  'Tables': ['Table', 'EventTable', 'ValueTable', 'TableOptions', 'EventTableOptions', 'TableSnapshotOptions', 'TableCallOptions'],
  'Application state': ['Snapshots', 'StateOptions', 'KeyOptions', 'StatefulConsumer', 'NewSnapshot', 'RestoredSnapshot', 'SnapshotSeries'],
  'Serdes': ['TypedClient', 'JsonOptions', 'SchemaRegistry', 'SchemaRegistryOptions', 'RegistrySerdeOptions', 'AvroOptions', 'ProtobufOptions'],
  'Administration': ['Admin', 'AdminOptions'],
}

export const clientDeclarations = (): Map<string, Declaration> =>
  declarationsOf('client/client.ts', 'client/avro/avro.ts', 'client/protobuf/protobuf.ts')

export function clientPage(): string {
  const declarations = clientDeclarations()
  const section = (name: string): string => declarationSection(declarations, name, defaults[name])
  const errors = [...declarations.values()]
    .filter(({ base, doc }) => base === 'KafkaError' && !doc.includes('@internal'))
    .sort((one, other) => (one.name < other.name ? -1 : 1))
    .map(({ name, body, doc }) => [
      `\`${name}\``,
      /super\(\s*'([A-Z_]+)'/.exec(body)?.[1] ?? 'varies',
      cell(doc),
    ])
  return `# Client reference

<!-- written by \`npm run docs\` from the comments and defaults in client/; a test compares them -->

The classes, options and errors of \`lograft/client\`. [The client](../client.md) is the guide. A dotted name is that of the same setting in Kafka.

${Object.entries(chapters)
  .map(([title, names]) => `## ${title}\n\n${names.map(section).join('\n\n')}`)
  .join('\n\n')}

## Errors

${section('KafkaError')}

${markdownTable(['class', 'code', 'meaning'], errors)}
`
}
