/** The three benchmarks. Their consumers join no group, so they leave nothing in the cluster. */
import { clearInterval, clearTimeout, setInterval, setTimeout } from 'node:timers'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  type Client,
  type Consumer,
  type ConsumerBatch,
  KafkaError,
  type Position,
} from '../../../../client/client.ts'
import { type Isolation, partitionsOf } from '../../../../client/internal.ts'
import { timerDelay } from '../../../base/timer-delay.ts'
import { Arrivals } from './arrivals.ts'
import { Load, type LoadOptions } from './load.ts'
import { Meter } from './meter.ts'
import type { Percentiles } from './percentiles.ts'
import { watchStoredRecords } from './stored-records.ts'

export type LatencyName = 'acknowledgement' | 'endToEnd' | 'sendDelay' | 'batchWait'

export interface WorkloadOutcome {
  readonly latencyMs: { readonly [name in LatencyName]?: Percentiles | null }
  readonly duplicates?: number
}

/** A benchmark whose clock has started. */
export interface Workload {
  readonly meter: Meter
  /** Errors of the cluster are counted in `meter`. */
  run(signal: AbortSignal): Promise<WorkloadOutcome>
}

export async function producing(client: Client, options: LoadOptions): Promise<Workload> {
  const { topic, acks, timeout } = options
  const countMissing = acks === 'all' ? null : await watchStoredRecords(client, topic)
  const load = await Load.prepare(client, options)
  const { meter } = load
  return {
    meter,
    async run(signal) {
      await load.run(signal, null)
      try {
        const missing =
          (await countMissing?.(meter.completedRecords, signal.aborted ? 1000 : timeout * 1000)) ?? 0
        const message =
          `the topic lacks records that were sent with acks=${acks}: use --acks all to see the cause` +
          (acks === '0' ? ". If that succeeds, lower --batch-size to the topic's max.message.bytes" : '')
        if (missing > 0) meter.retract({ code: 'NOT_STORED', message }, missing)
        // With acks=0, the last records were still in the socket's buffers when they counted as done.
        else if (acks === '0') meter.extend()
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error
        const message = `it is unknown whether the records were stored: ${error.message}`
        meter.failed({ code: error.code, message })
      }
      const sendDelay = load.sendDelays.percentiles
      return { latencyMs: { acknowledgement: meter.percentiles, ...(sendDelay !== null && { sendDelay }) } }
    },
  }
}

export async function endToEnd(client: Client, options: LoadOptions): Promise<Workload> {
  const admin = client.admin()
  const partitions = partitionsOf(await admin.describeTopics([options.topic]))
  const ends = await admin.listOffsets(
    partitions.map(({ topic, partition }) => ({ topic, partition, at: 'end' })),
  )
  const consumer = client.consumer({
    assignments: ends.map(({ topic, partition, offset }) => ({ topic, partition, from: offset })),
    // Another producer's open transaction would add to the measured latency.
    isolation: 'read_uncommitted',
  })
  const load = await Load.prepare(client, options)
  const { meter } = load
  const arrivals = new Arrivals(meter)
  // Wait a second longer than the producer does, so that a lost record is reported with the producer's error.
  const patienceMs = (options.timeout + 1) * 1000 + (options.lingerMs ?? 0)
  return {
    meter,
    async run(signal) {
      const failed = new AbortController()
      const consuming = consumeInto(meter, consumer, ({ records }) => {
        for (const { value } of records) arrivals.arrived(value)
        return true
      }).finally(() => failed.abort())
      const expiry = setInterval(() => arrivals.expire(performance.now() - patienceMs), 100)
      try {
        await load.run(AbortSignal.any([signal, failed.signal]), arrivals)
        while (arrivals.pending > 0 && !failed.signal.aborted) await sleep(5)
        arrivals.expire(Infinity)
      } finally {
        clearInterval(expiry)
        await Promise.all([consumer.close(), consuming])
      }
      const { acknowledgements, sendDelays } = load
      return {
        latencyMs: {
          endToEnd: meter.percentiles,
          acknowledgement: acknowledgements.percentiles,
          sendDelay: sendDelays.percentiles,
        },
        duplicates: arrivals.unexpected,
      }
    },
  }
}

/** Times are in seconds. */
export interface ReadOptions extends Pick<LoadOptions, 'topic' | 'records' | 'duration' | 'timeout'> {
  readonly from: Position
  readonly isolation: Isolation
}

export function consuming(client: Client, options: ReadOptions): Workload {
  const { topic, from, isolation, duration, timeout } = options
  const consumer = client.consumer({ topics: [topic], from, isolation, stopAtEnd: from !== 'end' })
  let askedMs = performance.now()
  const meter = new Meter(askedMs)
  const stop = (): void => void consumer.close()
  return {
    meter,
    async run(signal) {
      let left = options.records ?? Infinity
      const idle = setTimeout(
        () => {
          meter.failed({ code: 'NOT_RECEIVED', message: `no record has arrived for ${timeout} s` })
          stop()
        },
        timerDelay(timeout * 1000),
      )
      const end = duration === undefined ? undefined : setTimeout(stop, timerDelay(duration * 1000))
      signal.addEventListener('abort', stop)
      await consumeInto(meter, consumer, (batch) => {
        const records = batch.records.slice(0, left)
        const bytes = records.reduce(
          (sum, { key, value }) => sum + (key?.length ?? 0) + (value?.length ?? 0),
          0,
        )
        meter.completed(records.length, bytes, askedMs)
        idle.refresh()
        askedMs = performance.now()
        left -= records.length
        return left > 0 && !signal.aborted
      })
      for (const timer of [idle, end]) clearTimeout(timer)
      return { latencyMs: { batchWait: meter.percentiles } }
    },
  }
}

/** @param take returns whether to continue */
async function consumeInto(
  meter: Meter,
  consumer: Consumer,
  take: (batch: ConsumerBatch) => boolean,
): Promise<void> {
  try {
    for await (const batch of consumer.batches()) if (!take(batch)) return
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error
    meter.failed(error)
  }
}
