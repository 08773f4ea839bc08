/**
 * Fills the small disks of all brokers with records again and again, and makes room with DeleteRecords. While the
 * disks are full everything must be readable, and with room again every partition must take records within
 * seconds, without a restart.
 */
import { asKafkaError, ClientClosed } from '../../client/base/errors.ts'
import { partitionName, type TopicPartition } from '../../client/base/partition.ts'
import { Client } from '../../client/client.ts'
import type { Cluster } from '../../client/connection/cluster.ts'
import type { Producer } from '../../client/producer/producer.ts'
import { errorName } from '../../src/base/error-codes.ts'
import { Fetch } from '../../src/protocol/apis/fetch.ts'
import { readRecords } from '../../src/records/records.ts'
import { batchPositions } from '../../src/records/scan.ts'
import { until } from '../support/until.ts'
import { NemesisCluster } from './cluster.ts'
import { sleep } from './context.ts'

export interface SmallDiskOptions {
  readonly brokers: number
  readonly rounds: number
  print(line: string): void
}

const topic = 'ledger'
const partitionCount = 12
const mebibytes = 64
const valueBytes = 8_000
/** Records of a writer that are not acknowledged yet. */
const inFlight = 20
const slowPauseMs = 20
/** A partition that has acknowledged nothing for so long has no room left. */
const silentMs = 1_500
/** With room again, every partition must take records within this time. */
const writesWithinMs = 5_000
/** After this time something hangs. */
const patienceMs = 120_000
const fetchVersion = 12
const maxExpandedBytes = 1 << 20

/** Resolves with what was wrong; empty when nothing was. */
export async function fillSmallDisks({ brokers, rounds, print }: SmallDiskOptions): Promise<string[]> {
  const nodes = Array.from({ length: brokers }, (_, i) => i + 1)
  const cluster = await new NemesisCluster({ count: brokers, smallDisks: { nodes, mebibytes } }).launch()
  const pids = cluster.nodes.map(({ pid }) => pid)
  const client = new Client({ bootstrap: cluster.bootstrap })
  const reader = cluster.client('reader')
  const wrong: string[] = []
  try {
    await client
      .admin()
      .createTopics([{ name: topic, partitions: partitionCount, replicationFactor: brokers }])
    const producer = client.producer({ deliveryTimeoutMs: 2_000, requestTimeoutMs: 1_000 })
    const partitions = Array.from({ length: partitionCount }, (_, partition) => ({ topic, partition }))
    const writers = partitions.map((tp) => new Writer(producer, tp))
    const running = writers.map((writer) => writer.run())
    for (let round = 1; round <= rounds; round++) {
      await until('the disks are full', () => writers.every((one) => one.isBlocked()), patienceMs)
      const found = await Promise.all(writers.map((writer) => check(reader, writer)))
      wrong.push(...found.flat())
      const records = writers.reduce((sum, { acked }) => sum + acked.size, 0)
      const deleted = await client
        .admin()
        .deleteRecords(partitions.map((tp) => ({ ...tp, before: 'end' as const })))
      const since = performance.now()
      for (const writer of writers) writer.isSlow = true
      for (const { partition, lowWatermark } of deleted) writers[partition]?.forget(lowWatermark)
      await until(
        'every partition takes records again',
        () => writers.every(({ ackedAtMs }) => ackedAtMs > since),
        patienceMs,
      )
      const tookMs = Math.round(performance.now() - since)
      for (const writer of writers) writer.isSlow = false
      print(`round ${round}: ${records} records were read on full disks; written again after ${tookMs} ms`)
      if (tookMs > writesWithinMs)
        wrong.push(`round ${round}: a partition was written only after ${tookMs} ms`)
    }
    for (const writer of writers) writer.stop()
    await Promise.all(running)
    wrong.push(...(await Promise.all(writers.map((writer) => check(reader, writer)))).flat())
    if (cluster.nodes.some(({ pid }, i) => pid !== pids[i])) wrong.push('a broker has restarted')
  } finally {
    reader.scope.cancel(new ClientClosed('reader'))
    await client.close()
    await cluster.close()
  }
  return wrong
}

/** Writes numbered records to one partition as fast as they are acknowledged. */
class Writer {
  readonly tp: TopicPartition
  /** The number of each acknowledged record, by offset. */
  readonly acked = new Map<number, number>()
  /** The offset at which the log starts. */
  start = 0
  ackedAtMs = performance.now()
  /** Writes single records, so that every partition gets some of the new room. */
  isSlow = false
  readonly #producer: Producer
  #next = 0
  #isStopping = false

  constructor(producer: Producer, tp: TopicPartition) {
    this.#producer = producer
    this.tp = tp
  }

  async run(): Promise<void> {
    await Promise.all(Array.from({ length: inFlight }, (_, i) => this.#write(i === 0)))
  }

  async #write(isFirst: boolean): Promise<void> {
    while (!this.#isStopping) {
      if (this.isSlow) {
        await sleep(slowPauseMs)
        if (!isFirst) continue
      }
      const number = this.#next++
      try {
        const { offset } = await this.#producer.send({
          ...this.tp,
          value: `${number} `.padEnd(valueBytes, '.'),
        })
        this.acked.set(offset, number)
        this.ackedAtMs = performance.now()
      } catch {
        // The disk is full, and the record may be stored all the same.
        await sleep(100)
      }
    }
  }

  /** Whether there has been no room for a while. */
  isBlocked(): boolean {
    return performance.now() - this.ackedAtMs > silentMs
  }

  forget(before: number): void {
    this.start = before
    for (const offset of this.acked.keys()) if (offset < before) this.acked.delete(offset)
  }

  stop(): void {
    this.#isStopping = true
  }
}

/** Reads a partition to its last acknowledged record. Resolves with what is refused, lost, changed or stored twice. */
async function check(reader: Cluster, { tp, acked, start }: Writer): Promise<string[]> {
  const expected = new Map(acked)
  const end = Math.max(-1, ...expected.keys()) + 1
  const seen = new Set<number>()
  const wrong: string[] = []
  for (let offset = start; offset < end;) {
    const records = await fetch(reader, tp, offset)
    if (typeof records === 'string')
      return [`${partitionName(tp)}: reading at ${offset} is answered ${records}`]
    for (const [at, number] of records) {
      if (at < offset) continue
      if (seen.has(number)) wrong.push(`${partitionName(tp)}: record ${number} is stored again at ${at}`)
      seen.add(number)
      const wanted = expected.get(at)
      if (wanted !== undefined && wanted !== number)
        wrong.push(`${partitionName(tp)}: ${number} is at ${at}, where ${wanted} was acknowledged`)
      expected.delete(at)
    }
    offset = (records.at(-1)?.[0] ?? end) + 1
  }
  for (const [offset, number] of expected)
    wrong.push(`${partitionName(tp)}: record ${number} was acknowledged at ${offset}, and is missing`)
  return wrong
}

/** Resolves with offsets and numbers of records, or with the error that a reader is given. */
async function fetch(
  reader: Cluster,
  { topic, partition }: TopicPartition,
  fetchOffset: number,
): Promise<[number, number][] | string> {
  try {
    const { leader, leaderEpoch } = await reader.metadata.leader(topic, partition)
    const partitions = [
      { partition, currentLeaderEpoch: leaderEpoch, fetchOffset, partitionMaxBytes: 1 << 20 },
    ]
    const request = {
      maxWaitMs: 0,
      minBytes: 1,
      sessionId: 0,
      sessionEpoch: -1,
      topics: [{ topic, partitions }],
      forgottenTopicsData: [],
    }
    const answer = await reader.request(leader, Fetch, request, {
      purpose: 'fetch-0',
      maxVersion: fetchVersion,
    })
    const row = answer.responses[0]?.partitions[0]
    if (row === undefined || row.errorCode !== 0) return errorName(row?.errorCode ?? answer.errorCode)
    return row.records.flatMap((run) =>
      [...batchPositions(run)].flatMap((at) =>
        [...readRecords(run, at, { maxExpandedBytes })].map(({ offset, value }): [number, number] => [
          offset,
          Number.parseInt(value?.toString() ?? '', 10),
        ]),
      ),
    )
  } catch (error) {
    return asKafkaError(error).code
  }
}
