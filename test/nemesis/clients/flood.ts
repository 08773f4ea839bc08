/**
 * A producer at full speed, which makes the brokers reuse their buffers while faults occur. A history of its records
 * would not fit in memory, so the content of each is a function of its partition and offset.
 */
import { randomBytes } from 'node:crypto'
import { Client, type Consumer } from '../../../client/client.ts'
import { messageOf } from '../../../src/base/errors.ts'
import { NodeDisk } from '../../../src/io/node-disk.ts'
import { batchesOf, segmentFiles } from '../../../src/log/recovery/dump.ts'
import { readRecords } from '../../../src/records/records.ts'
import { until } from '../../support/until.ts'
import { type Context, sleep } from '../context.ts'

export const floodTopic = { name: 'flood', partitions: 4 } as const

const topic = floodTopic.name
const valueBytesMax = 16 * 1024
/** A partition keeps this many records that were read, and has at most as many unread. That bounds the disk space. */
const windowRecords = 16_384
const trimIntervalMs = 2000
const catchUpTimeoutMs = 120_000
const noise = randomBytes(2 ** 22)

function valueAt(partition: number, offset: number): Buffer {
  const hash = Math.imul(offset * floodTopic.partitions + partition, 0x9e3779b1) >>> 0
  const start = hash % (noise.length - valueBytesMax)
  return noise.subarray(start, start + 16 + (hash % (valueBytesMax - 17)))
}

interface Progress {
  readonly partition: number
  sent: number
  read: number
}

export class Flood {
  /** The bytes of the values that the consumer has compared. */
  checkedBytes = 0
  readonly #context: Context
  readonly #progress: Progress[] = Array.from({ length: floodTopic.partitions }, (_, partition) => ({
    partition,
    sent: 0,
    read: 0,
  }))
  #hasFailed = false

  constructor(context: Context) {
    this.#context = context
  }

  /** Resolves when the clients have been stopped, and every record has been read. */
  async run(): Promise<void> {
    await using client = new Client({ bootstrap: this.#context.cluster.bootstrap, clientId: topic })
    const assignments = this.#progress.map(({ partition }) => ({ topic, partition, from: 0 }))
    const consumer = client.consumer({ assignments, offsetReset: 'none' })
    const fail = (error: unknown) => this.#fail(messageOf(error))
    const reading = this.#read(consumer).catch(fail)
    await Promise.all([this.#produce(client).catch(fail), this.#trim(client)])
    const isOver = () => this.#hasFailed || this.#progress.every(({ sent, read }) => read === sent)
    await until('all records are read', isOver, catchUpTimeoutMs).catch(fail)
    await consumer.close()
    await reading
  }

  /** Compares the records in the directory of a stopped replica with those that were sent. */
  async checkReplica(partition: number, directory: string): Promise<void> {
    const disk = new NodeDisk()
    const end = this.#progress[partition]?.sent ?? 0
    const start = Math.max(0, end - windowRecords)
    let next = start
    for (const segment of segmentFiles(disk, directory))
      for await (const { buffer, at } of batchesOf(disk, segment))
        for (const { offset, value } of readRecords(buffer, at, { maxExpandedBytes: buffer.length }))
          if (offset >= start) this.#compare(directory, partition, next++, { offset, value })
    if (next !== end) this.#fail(`${directory} ends at ${next}, but ${end} records were acknowledged`)
  }

  get #isRunning(): boolean {
    return !this.#context.isStopping && !this.#hasFailed
  }

  async #produce(client: Client): Promise<void> {
    const producer = client.producer()
    const delivered = (error: Error | null) => error && this.#fail(`a send has failed: ${error.message}`)
    while (this.#isRunning) {
      const open = this.#progress.filter(({ sent, read }) => sent - read < windowRecords)
      if (open.length === 0) await sleep(10)
      for (const progress of open) {
        const { partition } = progress
        await producer.enqueue({ topic, partition, value: valueAt(partition, progress.sent++) }, delivered)
      }
    }
    await producer.flush()
  }

  async #read(consumer: Consumer): Promise<void> {
    for await (const { partition, records } of consumer.batches()) {
      const progress = this.#progress[partition] as Progress
      for (const record of records) {
        this.#compare(`the consumer of partition ${partition}`, partition, progress.read++, record)
        this.checkedBytes += record.value?.length ?? 0
      }
    }
  }

  async #trim(client: Client): Promise<void> {
    while (this.#isRunning) {
      await sleep(trimIntervalMs)
      const starts = this.#progress.map(({ partition, read }) => ({
        topic,
        partition,
        before: Math.max(0, read - windowRecords),
      }))
      await client
        .admin()
        .deleteRecords(starts)
        .catch((error: unknown) => this.#context.recording.surface(topic, messageOf(error)))
    }
  }

  #compare(
    reader: string,
    partition: number,
    expected: number,
    found: { offset: number; value: Buffer | null },
  ): void {
    if (found.offset !== expected) this.#fail(`${reader} has offset ${found.offset} instead of ${expected}`)
    else if (found.value?.equals(valueAt(partition, expected)) !== true)
      this.#fail(`${reader} has a wrong value at offset ${expected}`)
  }

  /** Reports only the first failure, because it shifts all later records. */
  #fail(what: string): void {
    if (!this.#hasFailed) this.#context.recording.violate(`${topic}: ${what}`)
    this.#hasFailed = true
  }
}
