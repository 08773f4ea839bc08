/** `lograft consume` */

import type {
  Admin,
  Client,
  Consumer,
  ConsumerBatch,
  ConsumerOptions,
  TopicPartition,
} from '../../../../client/client.ts'
import { asKafkaError, type Isolation, partitionName, partitionsOf } from '../../../../client/internal.ts'
import { UsageError } from '../errors.ts'
import { visibleBytes, visibleJson } from '../format.ts'
import { findLastRecords } from '../last-records.ts'
import type { ReadStart } from '../option-values.ts'
import { warnOfDeletedSince } from '../partial-reads.ts'
import { jsonLine, type RecordFormatter, recordFormatter, type ShownRecord } from '../record-format.ts'
import type { RecordQueryFlags } from '../record-selection.ts'
import { interruptSignal, isOutputClosed, printBytes, printMessage, startProgressBar } from '../terminal.ts'
import { type ClientFlags, type RegistryFinder, withClient } from '../with-client.ts'

export interface ConsumeFlags extends ClientFlags, RecordQueryFlags {
  readonly from: ReadStart
  readonly group?: string
  readonly groupProtocol?: 'classic' | 'consumer' | 'share'
  readonly partition?: number
  readonly count?: number
  readonly format?: string
  readonly null?: string
  readonly registry?: string
  readonly decode?: boolean
  readonly exitAtEnd?: boolean
  readonly isolation: Isolation
  /** False when `isolation` is the default. */
  readonly hasIsolation: boolean
}

export async function runConsume(topic: string, flags: ConsumeFlags): Promise<void> {
  if (flags.group === '') throw new UsageError('--group must not be empty')
  if (flags.json === true && flags.format !== undefined) {
    throw new UsageError('--format cannot be used with --json')
  }
  if (flags.json === true && flags.null !== undefined)
    throw new UsageError('--null cannot be used with --json')
  if (flags.group !== undefined && flags.partition !== undefined) {
    throw new UsageError('--partition cannot be used with --group: the group assigns the partitions')
  }
  checkGroupProtocol(flags)
  if (flags.group !== undefined && isLast(flags.from))
    throw new UsageError(`--from -${flags.from.last} cannot be used with --group: give an offset or an age`)
  const format = formatterOf(flags)
  const interrupted = interruptSignal()
  await withClient(flags, async (client, findRegistry) => {
    const { show, checkIsComplete } = await presenter(flags, findRegistry)
    const options = await planRead(client, topic, flags, interrupted).catch((error: unknown) => {
      if (interrupted.aborted) return null
      throw error
    })
    if (options === null || interrupted.aborted) return
    if (flags.groupProtocol === 'share') {
      const read = {
        groupId: flags.group ?? '',
        topic,
        from: options.from ?? 'beginning',
        count: flags.count,
        signal: interrupted,
      }
      return (await import('./consume-shared.ts')).printShared(client, read, async (records) =>
        formatAll(await show(records), format),
      )
    }
    const consumer = client.consumer(options)
    const stop = (): void => void consumer.close()
    interrupted.addEventListener('abort', stop)
    await printRecords(consumer, flags, show, format)
    interrupted.removeEventListener('abort', stop)
    checkIsComplete()
  })
}

const isLast = (from: ReadStart) => typeof from === 'object' && 'last' in from

function formatterOf({
  json,
  format = '%v\\n',
  null: nullText,
  decode,
  registry,
}: ConsumeFlags): RecordFormatter {
  if (!process.stdout.isTTY) return json === true ? jsonLine : recordFormatter(format, nullText)
  if (json === true)
    return (record, into) =>
      void into.push(Buffer.from(visibleJson(formatAll([record], jsonLine).toString())))
  let isExplained = false
  return recordFormatter(format, nullText, (bytes) => {
    const shown = Buffer.from(visibleBytes(bytes))
    if (isExplained || shown.equals(bytes)) return shown
    isExplained = true
    // Confluent's wire format begins with a zero and a schema id of four bytes.
    const mayDecode = bytes[0] === 0 && bytes.length >= 5 && (decode ?? registry) === undefined
    const advice = mayDecode ? '--decode reads it with its schema' : 'a pipe gets the exact bytes'
    printMessage(`lograft: binary data is shown as \\xHH; ${advice}`)
    return shown
  })
}

function checkGroupProtocol({ group, groupProtocol, exitAtEnd, hasIsolation }: ConsumeFlags): void {
  if (groupProtocol !== undefined && group === undefined)
    throw new UsageError('--group-protocol needs --group')
  if (groupProtocol !== 'share') return
  if (exitAtEnd === true)
    throw new UsageError(
      '--exit-at-end cannot be used with a share group, whose records may be redelivered: use --count',
    )
  if (hasIsolation)
    throw new UsageError(
      '--isolation cannot be used with a share group: set its config share.isolation.level',
    )
}

async function planRead(
  client: Client,
  topic: string,
  flags: ConsumeFlags,
  interrupted: AbortSignal,
): Promise<ConsumerOptions> {
  const admin = client.admin({ signal: interrupted })
  // Describe the topic first, to fail at once if it is missing: a consumer would wait for it to appear.
  const all = partitionsOf(await admin.describeTopics([topic]))
  const { partition, from } = flags
  if (partition !== undefined && all[partition] === undefined)
    throw new UsageError(`--partition ${partition}: topic ${topic} has ${all.length} partitions`)
  const read = all.filter((one) => one.partition === (partition ?? one.partition))
  const bare = (one: TopicPartition): TopicPartition => ({ topic, partition: one.partition })
  // A partition without a leader would delay the others, which the consumer reads meanwhile.
  const led = read.filter(({ leader }) => leader >= 0).map(bare)
  if (typeof from === 'object' && 'timestamp' in from)
    await warnOfDeletedSince(admin, await withoutOffset(admin, led, flags), from.timestamp)
  return await consumerOptions(client, topic, read.map(bare), flags, interrupted)
}

/** The partitions to which --from applies. */
async function withoutOffset(
  admin: Admin,
  partitions: readonly TopicPartition[],
  { group, groupProtocol }: ConsumeFlags,
): Promise<readonly TopicPartition[]> {
  if (group === undefined) return partitions
  const offsets = await admin
    .groupOffsets({
      groupId: group,
      members: [],
      ...(groupProtocol === 'share' && { type: 'share' }),
    })
    .catch((error: unknown) => {
      if (asKafkaError(error).code === 'GROUP_ID_NOT_FOUND') return []
      throw error
    })
  const started = new Set(offsets.filter(({ committed }) => committed >= 0).map(partitionName))
  return partitions.filter((one) => !started.has(partitionName(one)))
}

async function consumerOptions(
  client: Client,
  topic: string,
  partitions: readonly TopicPartition[],
  flags: ConsumeFlags,
  interrupted: AbortSignal,
): Promise<ConsumerOptions> {
  const { partition, from, isolation } = flags
  const stopAtEnd = flags.exitAtEnd === true
  if (isLast(from)) {
    const search = { last: from.last, isolation, waits: stopAtEnd, signal: interrupted }
    return {
      assignments: await findLastRecords(client, partitions, search),
      offsetReset: 'earliest',
      stopAtEnd,
      isolation,
    }
  }
  return {
    from,
    ...(partition === undefined ? { topics: [topic] } : { assignments: [{ topic, partition }] }),
    ...(flags.group !== undefined && { groupId: flags.group }),
    // A script that names an offset must not get another record instead.
    ...(flags.group === undefined && typeof from === 'number' && { offsetReset: 'none' }),
    ...(flags.groupProtocol === 'consumer' && { groupProtocol: 'consumer' }),
    stopAtEnd,
    isolation,
  }
}

async function printRecords(
  consumer: Consumer,
  flags: ConsumeFlags,
  show: Presenter,
  format: RecordFormatter,
): Promise<void> {
  const countMax = flags.count ?? Number.POSITIVE_INFINITY
  // No bar when the records themselves go to the terminal.
  const bar = await startProgressBar('consume', process.stdout.isTTY ? 0 : (flags.count ?? 0))
  let count = 0
  try {
    for await (const batch of consumer.batches()) {
      const records = await show(batch.records, countMax - count)
      await printBytes(formatAll(records, format))
      // The output is closed, so stop before these records count as processed.
      if (isOutputClosed()) return
      count += records.length
      bar.update(count)
      if (count < countMax) continue
      if (flags.group === undefined) return
      // After a whole batch, commit the consumer's position, which also skips the transaction markers that follow it.
      await (records.length === batch.records.length ? consumer.commit() : commitPrinted(consumer, records))
      return
    }
  } finally {
    bar.stop()
  }
}

/** Decodes and selects the records to print. */
type Presenter = (records: ConsumerBatch['records'], countMax?: number) => Promise<readonly ShownRecord[]>

async function presenter(
  flags: ConsumeFlags,
  findRegistry: RegistryFinder,
): Promise<{ show: Presenter; checkIsComplete: () => void }> {
  const openDecoder = async () => (await import('../record-decoder.ts')).RecordDecoder.open(findRegistry)
  const decoder = (flags.decode ?? flags.registry) === undefined ? null : await openDecoder()
  const decode = async (records: ConsumerBatch['records']) => (await decoder?.decodeAll(records)) ?? records
  if ((flags.search ?? flags.filter) === undefined)
    return { show: (records, countMax) => decode(records.slice(0, countMax)), checkIsComplete() {} }
  const selection = new (await import('../record-selection.ts')).RecordSelection(flags, openDecoder)
  return {
    show: async (records, countMax = Infinity) => selection.select(await decode(records), countMax),
    checkIsComplete: () => selection.checkIsComplete(),
  }
}

function formatAll(records: readonly ShownRecord[], format: RecordFormatter): Buffer {
  const parts: Buffer[] = []
  for (const record of records) format(record, parts)
  return Buffer.concat(parts)
}

/** Commits only the printed part of a batch. */
async function commitPrinted(consumer: Consumer, printed: readonly ShownRecord[]): Promise<void> {
  const last = printed.at(-1)
  if (last === undefined) return
  await consumer.commit([{ topic: last.topic, partition: last.partition, offset: last.offset + 1 }])
}
