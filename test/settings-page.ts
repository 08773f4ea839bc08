/** docs/settings.md, made from the tables of the settings. */
import type { Row } from '../src/config/row.ts'
import { table } from '../src/config/table.ts'
import { textOf } from '../src/config/values.ts'

const rows = Object.entries<Row<unknown>>(table)

export function settingsPage(): string {
  const topics = rows.flatMap(([name, row]) =>
    row.topic === undefined ? [] : [[row.topic, name, row] as const],
  )
  const brokers = rows.filter(([, row]) => row.topic === undefined)
  const own = brokers.filter(([name]) => name.startsWith('lograft.'))
  return `# Settings

<!-- written by \`npm run docs\` from src/config; a test compares them -->

A setting has Kafka's name, or one that begins with \`lograft.\`. It can be given, the later overriding the earlier,

1. in a file of Kafka's format: \`lograft start --config server.properties\`,
2. in the environment: \`LOGRAFT_LOG_SEGMENT_BYTES=1048576\` for \`log.segment.bytes\`,
3. on the command line: \`--set log.segment.bytes=1048576\`,
4. while the broker runs, by AlterConfigs (\`lograft topic alter\`, \`kafka-configs\`), where the table says so.

\`log.retention.ms\` overrides \`log.retention.minutes\`, which overrides \`log.retention.hours\`, wherever they are set. Settings of Kafka's that
mean nothing to lograft are accepted and listed in one warning at the start. Numbers may have any of Java's formats; the few values that
only one of the two brokers accepts are listed in [decision 7](decisions/007-where-kafka-is-not-followed.md#values-of-settings).

## Topics

Set for one topic by its name, or for all topics by the broker's. All can be changed while the broker runs.

| topic | broker | default | |
|---|---|---|---|
${topics.map(([topic, name, row]) => `| \`${topic}\` | ${row.isTopicOnly === true ? '' : `\`${name}\``} | ${value(row)} | ${row.doc} |\n`).join('')}
## Brokers: Kafka's settings

${section(brokers.filter(([name]) => !name.startsWith('lograft.')))}
## Brokers: lograft's own settings

${section(own)}`
}

function section(settings: readonly (readonly [string, Row<unknown>])[]): string {
  const lines = settings.map(
    ([name, row]) =>
      `| \`${name}\` | ${value(row)} | ${row.doc}${row.scope === 'dynamic' ? ' Can be changed while the broker runs.' : ''} |\n`,
  )
  return `| setting | default | |\n|---|---|---|\n${lines.join('')}`
}

function value(row: Row<unknown>): string {
  const text = textOf(row.default as string | number | boolean)
  return text === '' ? '' : `\`${text}\``
}
