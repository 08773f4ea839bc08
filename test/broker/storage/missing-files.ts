/**
 * A cluster that has used every feature that stores something, and the ways in which its files can go missing.
 * The cases are derived from the files that exist, so a new kind of file is covered without a change here.
 */
import type { Test } from 'tap'
import {
  clusterLog,
  type Files,
  type SimulatedCluster,
  values,
  without,
} from '../../support/simulated-cluster.ts'

export const settings = {
  'log.segment.bytes': 1024,
  'log.index.interval.bytes': 200,
  'log.cleaner.backoff.ms': 500,
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  imageChangesMax: 5,
}

export const topics = ['plain', 'trimmed', 'compacted', 'transactional'] as const

/** What clients see. */
export interface Content {
  readonly records: Record<string, string[]>
  readonly committedOffsets: unknown
  readonly transactionalIds: string[]
}

export async function createTopics(cluster: SimulatedCluster): Promise<void> {
  const replicas = cluster.ids.length
  for (const topic of topics) {
    const configs = topic === 'compacted' ? { 'cleanup.policy': 'compact' } : {}
    await cluster.createTopic(topic, replicas, configs)
  }
}

/** Fills several segments of each topic, and commits offsets and transactions until images are written. */
export async function writeEverything(cluster: SimulatedCluster, round: string): Promise<void> {
  await cluster.produce('plain', values(round, 16))
  const end = await cluster.produce('trimmed', values(round, 24))
  await cluster.produce('compacted', [...values(round, 6), ...values(round, 6)])
  await cluster.withClient(async (client) => {
    await client.admin().deleteRecords([{ topic: 'trimmed', partition: 0, before: end - 16 }])
    const producer = client.producer({ transactionalId: round })
    for (const [n, value] of values(round, 8).entries()) {
      const transaction = producer.transaction()
      await transaction.send({ topic: 'transactional', value })
      const offsets = [{ topic: 'plain', partition: 0, offset: n }]
      await transaction.commitOffsets({ groupId: round, offsets })
      await (n % 2 === 0 ? transaction.abort() : transaction.commit())
    }
  })
  await cluster.pass(2000) // for the log cleaner
}

export async function readEverything(cluster: SimulatedCluster): Promise<Content> {
  const records: Content['records'] = {}
  for (const topic of topics) records[topic] = await cluster.consume(topic)
  // Replicas compact at different times, which leaves the last record of each key as it is.
  const lastByKey = new Map(records.compacted?.map((record) => [record.split(' ')[1], record]))
  records.compacted = [...lastByKey.values()].sort()
  return await cluster.withClient(async (client) => ({
    records,
    committedOffsets: await client.admin().committedOffsets('last'),
    transactionalIds: (await client.admin().listTransactions()).map((one) => one.transactionalId).sort(),
  }))
}

export interface Loss {
  /** The kind of file, such as `journal of the partitions`. */
  readonly kind: string
  readonly how: 'removed' | 'emptied'
  /** The same file of all partitions is lost at once, which keeps the number of cases small. */
  readonly paths: readonly string[]
  /** The data directory afterwards. */
  readonly files: Files
}

export function lossesOf(files: Files): Loss[] {
  const byKind = new Map<string, string[]>()
  for (const path of files.keys()) {
    for (const kind of kindsOf(path, files)) byKind.set(kind, [...(byKind.get(kind) ?? []), path])
  }
  return [...byKind].flatMap(([kind, paths]): Loss[] => {
    const left = without(files, paths)
    const emptied = paths.map((path) => [path, files.get(path) === null ? null : Buffer.alloc(0)] as const)
    return [
      { kind, how: 'removed', paths, files: left },
      { kind, how: 'emptied', paths, files: new Map([...left, ...emptied]) },
    ]
  })
}

function kindsOf(path: string, files: Files): string[] {
  const [top, partition, name] = path.split('/')
  if (top !== 'partitions' || partition === undefined) return [path]
  const directory = `${top}/${partition}`
  const owner = directory === clusterLog ? 'the cluster log' : 'the partitions'
  if (name === undefined) return [`directory of ${owner}`]
  const suffix = /^\d[\d-]*(\..*)$/.exec(name)?.[1]
  if (suffix === undefined) return [`${name} of ${owner}`]
  const series = [...files.keys()].filter((other) => other.startsWith(directory) && other.endsWith(suffix))
  const at = series.indexOf(path)
  const places = series.length < 3 ? [] : at === 0 ? ['first'] : at === 1 ? ['middle'] : []
  if (series.length > 1 && at === series.length - 1) places.push('last')
  return ['every', ...places].map((place) => `${place} *${suffix} of ${owner}`)
}

/** Files that say nothing that the others do not. */
const derived = /\.index|\.producers|^(clean|watermark|compacted-offset|removal-offset|deleted|inventory)\b/
/** Files whose loss is a loss of records or of promises. */
const essential = /\.log|^(wal\/|journal|vote|directory|identity\.json|partitions$)/

/** A file of any other kind may go either way. */
export function assertVerdict(t: Test, { kind }: Loss, isNoticed: boolean): void {
  if (derived.test(kind)) t.notOk(isNoticed, 'it is rebuilt')
  else if (essential.test(kind)) t.ok(isNoticed, 'the loss is noticed')
}

/** Asserts that an error names one of the lost files, or the directory that has lost all of them. */
export function assertNamesFile(t: Test, { paths, how }: Loss, message: string): void {
  const names = (path: string): boolean =>
    message.includes(path) ||
    (how === 'removed' && message.includes(path.replace(/[\d-]+\.image$/, '*.image'))) ||
    (path.endsWith('.log') && message.includes(`first segment is missing`))
  t.ok(paths.some(names), `the error names what is missing`, { message, paths })
}
