/** `lograft topic restore [NAME]`: lists the topics and histories in the object store, or restores one. */
import type {
  Admin,
  HistoryChoice,
  RemoteHistory,
  RemotePartition,
  RemoteTopic,
  RestoreExpiry,
} from '../../../../client/client.ts'
import { hasHistories } from '../../../../client/internal.ts'
import { UsageError } from '../errors.ts'
import { byteSize, count, duration } from '../format.ts'
import { print, printJson, printMessage, printTable, printWarning } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

interface RestoreFlags extends ClientFlags {
  readonly list?: boolean
  readonly clusterId?: string
  readonly topicId?: string
  readonly history?: HistoryChoice
  readonly as?: string
  readonly replicationFactor?: number
  readonly config?: Readonly<Record<string, string>>
  readonly skipDamaged?: boolean
}

export function runTopicRestore(name: string | undefined, flags: RestoreFlags): Promise<void> {
  if (name !== undefined && flags.list !== true)
    return withClient(flags, (client) => restore(client.admin(), name, flags))
  if (flags.history !== undefined) throw new UsageError('--history needs a NAME, and no --list')
  if ([flags.as, flags.replicationFactor, flags.config, flags.skipDamaged].some((flag) => flag !== undefined))
    throw new UsageError('--as, --replication-factor, --config and --skip-damaged need a NAME, and no --list')
  return withClient(flags, (client) => list(client.admin(), name, flags))
}

async function list(admin: Admin, name: string | undefined, flags: RestoreFlags): Promise<void> {
  const topics = (await admin.listRemoteTopics({ name })).filter(
    ({ clusterId, topicId }) =>
      clusterId === (flags.clusterId ?? clusterId) && topicId === (flags.topicId ?? topicId),
  )
  if (flags.json === true) {
    for (const topic of topics) await printJson(topic)
    return
  }
  if (topics.length === 0) {
    await print('no topics of other clusters')
    return printMessage(
      'If you expect some, check that lograft.remote.url is the same as in the old cluster, including its prefix.',
    )
  }
  if (name === undefined) {
    const header = ['TOPIC', 'ID', 'CLUSTER', 'PARTITIONS', 'SIZE', 'OFFSETS']
    await printTable(header, topics.map(toRow))
    for (const topic of topics.filter(hasHistories))
      printMessage(
        `${topic.name ?? '?'} has several histories, of which this shows the longest. Add its name and --list to see all.`,
      )
    return
  }
  for (const { topicId, clusterId, configs, partitions } of topics) {
    const settings = Object.entries(configs).map(([config, value]) => `${config}=${value}`)
    await print([`topic ${name}  id ${topicId}  cluster ${clusterId}`, `  ${settings.join(' ')}`])
    await printPartitions(partitions)
  }
}

const offsetsShownMax = 3

function toRow({ name, topicId, clusterId, partitions }: RemoteTopic) {
  const damaged = partitions.filter(({ damage }) => damage !== null).length
  const offsets = partitions.slice(0, offsetsShownMax).map(offsetsOf)
  return [
    ...[name ?? '?', topicId, clusterId],
    damaged === 0 ? partitions.length : `${partitions.length} (${damaged} damaged)`,
    byteSize(bytesOf(partitions)),
    [...offsets, ...(partitions.length > offsetsShownMax ? ['...'] : [])].join(', '),
  ]
}

async function restore(admin: Admin, name: string, flags: RestoreFlags): Promise<void> {
  const { clusterId, topicId, history, as, replicationFactor, config: configs, skipDamaged } = flags
  const options = { clusterId, topicId, history, as, replicationFactor, configs, skipDamaged }
  const restored = await admin.restoreTopic(name, { ...options, onExpiry: warnOfExpiry })
  if (history === undefined && hasHistories(restored.source))
    printMessage(
      'The topic has several histories, and the longest was restored. For a different one, repeat the command with --history and --as.',
    )
  if (flags.json === true) return await printJson(restored)
  const { source, partitions } = restored
  await print(
    `topic ${restored.name} restored from cluster ${source.clusterId}: ` +
      `${count(partitions.length, 'partition')}, ${byteSize(bytesOf(partitions))}`,
  )
  await printPartitions(partitions)
  const isOwn = source.clusterId === (await admin.describeCluster()).clusterId
  printMessage(
    `The records stay in the object store under ${source.clusterId}/${source.topicId}/, ` +
      (isOwn
        ? 'until their history is discarded, which is refused while this topic needs them.'
        : 'where this cluster never deletes. Whenever the old cluster runs, it deletes them by its retention, and with its topic.'),
  )
}

function warnOfExpiry({ records, inMs, configs }: RestoreExpiry): void {
  const flags = configs.map((config) => `--config ${config}=-1`).join(' ')
  printWarning(
    `the records keep their age, so retention deletes ${records} of them, beginning ` +
      `${inMs === 0 ? 'now' : `in ${duration(inMs)}`}. To keep them, delete the topic and restore it with ${flags}`,
  )
}

async function printPartitions(partitions: readonly RemotePartition[]): Promise<void> {
  await printTable(
    ['  PARTITION', 'OFFSETS', 'SIZE'],
    partitions.map((one) => [`  ${one.partition}`, offsetsOf(one), byteSize(one.bytes)]),
  )
  for (const { partition, damage } of partitions)
    if (damage !== null) await print(`  partition ${partition}: ${damage}`)
  const rows = partitions.flatMap(historyRows)
  if (rows.length === 0) return
  await print('')
  await printTable([...historyColumns, 'CHOSEN'], rows)
}

function historyRows({ partition, history, histories = [] }: RemotePartition) {
  return histories.map((one) => [...historyRow(partition, one), one.id === history ? 'yes' : 'no'])
}

export const historyColumns = ['  PARTITION', 'HISTORY', 'OFFSETS', 'SIZE', 'LAST WRITTEN']

export function historyRow(partition: number, history: RemoteHistory): string[] {
  const { id, bytes, writtenAt } = history
  const written = writtenAt === null ? '-' : new Date(writtenAt).toISOString()
  return [`  ${partition}`, `${id}`, offsetsOf(history), byteSize(bytes), written]
}

function offsetsOf({ logStart, endOffset, damage }: Omit<RemotePartition, 'partition'>): string {
  if (damage !== null) return 'damaged'
  return endOffset === 0 ? 'none' : `${logStart}-${endOffset}`
}

const bytesOf = (parts: readonly { readonly bytes: number }[]): number =>
  parts.reduce((sum, { bytes }) => sum + bytes, 0)
