/** docs/reference/settings.md, generated from the tables of the settings. */
import { brokerDefaultOf, groupConfigRows } from '../../src/config/group-settings.ts'
import type { Row } from '../../src/config/row.ts'
import { table } from '../../src/config/table.ts'
import { textOf } from '../../src/config/values.ts'
import { cell } from './markdown.ts'

const rows = Object.entries<Row<unknown>>(table)

export function settingsPage(): string {
  const topics = rows.flatMap(([name, row]) =>
    row.topic === undefined ? [] : [[row.topic, name, row] as const],
  )
  const brokers = rows.filter(([, row]) => row.topic === undefined)
  const own = brokers.filter(([name]) => name.startsWith('lograft.'))
  return `# Settings

<!-- written by \`npm run docs\` from src/config; a test compares them -->

A setting has Kafka's name, or one that begins with \`lograft.\`. Later sources in this list override earlier ones:

1. a file in Kafka's format: \`lograft start --config server.properties\`,
2. the environment: \`LOGRAFT_LOG_SEGMENT_BYTES=1048576\` for \`log.segment.bytes\`, and [the variables of Kafka's images](../migration.md#replacing-kafkas-image),
3. the command line: \`--set log.segment.bytes=1048576\`,
4. AlterConfigs while the broker runs (\`lograft topic alter\`, \`lograft cluster alter\`, \`kafka-configs\`), where the table says so.

\`log.retention.ms\` overrides \`log.retention.minutes\`, which overrides \`log.retention.hours\`, wherever they are set. Kafka settings that
have no effect on lograft are accepted, and listed in one warning at startup; one that lograft cannot honor, and that would change a result, is rejected. So is a misspelling of
\`authorizer.class.name\`, \`ssl.client.auth\` or \`ssl.truststore.location\`. Numbers may have any of Java's formats; the few values that
only one of the two brokers accepts are listed in [Kafka compatibility](kafka-differences.md#values-of-settings).

## Topics

A topic's own settings are called configs. The broker setting next to each is the default for all topics. All can be changed while the broker runs.

| topic | broker | default | |
|---|---|---|---|
${topics.map(([topic, name, row]) => `| \`${topic}\` | ${row.isTopicOnly === true ? '' : `\`${name}\``} | ${value(row)} | ${cell(row.doc)} |\n`).join('')}
## Groups

Set these with \`lograft group config\` or \`kafka-configs --group\`, also before the group exists. They apply from the next request, and remain when the
group is deleted. The broker setting next to each is its default, and the matching \`.min.\` and \`.max.\` settings are the bounds: a value outside them gets
INVALID_CONFIG, and a stored one is clamped when they change.

| group | broker | default | |
|---|---|---|---|
${[...groupConfigRows].map(([name, row]) => `| \`${name}\` | ${code(brokerDefaultOf(name) ?? '')} | ${value(row)} | ${cell(row.doc)} |\n`).join('')}
## Brokers: Kafka's settings

${section(brokers.filter(([name]) => !name.startsWith('lograft.')))}
## Brokers: lograft's own settings

${section(own)}`
}

function section(settings: readonly (readonly [string, Row<unknown>])[]): string {
  const lines = settings.map(
    ([name, row]) =>
      `| \`${name}\` | ${value(row)} | ${cell(row.doc)}${row.scope === 'dynamic' ? ' Can be changed while the broker runs.' : ''} |\n`,
  )
  return `| setting | default | |\n|---|---|---|\n${lines.join('')}`
}

const value = (row: Row<unknown>): string => code(textOf(row.default as string | number | boolean))
const code = (text: string): string => (text === '' ? '' : `\`${text}\``)
