/** docs/reference/data-directory.md, generated from the declared layout. */
import {
  brokerEntries,
  entriesAnywhere,
  type LayoutEntry,
  replicaEntries,
} from '../../src/broker/storage/layout.ts'

function table(entries: readonly LayoutEntry[]): string {
  const rows = entries.map(
    ([name, writer, isSynced, deletion, purpose]) =>
      `| \`${name}\` | ${purpose} | ${writer.includes(' ') ? writer : `\`${writer}\``} | ${isSynced ? 'yes' : 'no'} | ${deletion} |`,
  )
  return `| name | purpose | written by | synced | may be deleted |\n|---|---|---|---|---|\n${rows.join('\n')}`
}

export function dataDirectoryPage(): string {
  return `# The data directory

<!-- written by \`npm run docs\` from src/broker/storage/layout.ts; the simulation fails on any other file -->

This page lists everything that a broker's data directory may hold. Delete an entry only while the broker is stopped. If one is
gone that may not be deleted, see [missing files](../recovery.md#missing-files).

Topic names never reach the file system. \`<replica>\` is \`<topic id>-<partition index>\`, followed by \`.<number>\` for a replica that was
added later or has replaced a lost one. The offset that begins a name has 20 digits, and times are milliseconds since 1970. A synced entry is durable before
anything relies on it. The writer is a directory of lograft's source.

## The broker

${table(brokerEntries)}

## A replica

These files are in the directories under \`partitions/\`, \`deleted/\`, \`damaged/\` and \`orphans/\`.

${table(replicaEntries)}

## Anywhere

${table(entriesAnywhere)}
`
}
