/**
 * Appends that happen only at an expected end of the log: optimistic concurrency for whoever has read a partition to its
 * end and writes what follows from it. Kafka's protocol has no such request, so it goes between brokers by a call.
 */
import { Refused } from '../../base/errors.ts'
import { withTimeout } from '../../io/waiting.ts'
import type { World } from '../../io/world.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { Verdict } from '../../records/validate-records.ts'
import { whenCommitted } from '../../replica/when-committed.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { BatchValidator } from './batch-validator.ts'
import type { HostedPartitions } from './hosted-partitions.ts'

export interface ConditionalAppend {
  readonly topicId: string
  readonly index: number
  /** The offset that the first record is to have. */
  readonly expectedEnd: number
  /** One batch. */
  readonly records: Buffer
}

export interface ConditionalAppendsOptions {
  readonly world: Pick<World, 'clock'>
  readonly partitions: Pick<HostedPartitions, 'get'>
  readonly validator: Pick<BatchValidator, 'validate'>
  readonly calls: Pick<PeerCalls, 'serve' | 'callLeader'>
}

const timeoutMs = 10_000
const retryMs = 50
/** Records arrive here from brokers of the same release, which use the newest version of Produce. */
const produceVersion = 11

export class ConditionalAppends {
  readonly #options: ConditionalAppendsOptions

  constructor(options: ConditionalAppendsOptions) {
    this.#options = options
    options.calls.serve(peerCalls.appendIf, async (wanted) => ({
      // The log keeps the batch, while the payload lies in a pooled buffer that the network uses again.
      baseOffset: await this.#appendHere({ ...wanted, records: Buffer.from(wanted.records) }),
    }))
  }

  /**
   * Resolves with the offset of the first record when the batch is committed.
   * @throws Refused OFFSET_OUT_OF_RANGE when the log ends elsewhere, and all that a Produce request can meet
   */
  async append(wanted: ConditionalAppend): Promise<number> {
    const { clock } = this.#options.world
    const deadlineMs = clock.monotonic() + timeoutMs
    for (;;) {
      try {
        return (await this.#options.calls.callLeader(wanted, peerCalls.appendIf, wanted)).baseOffset
      } catch (error) {
        // Nothing was appended, and another replica is about to lead.
        const isMoving = error instanceof Refused && error.code === 'NOT_LEADER_OR_FOLLOWER'
        if (!isMoving || clock.monotonic() + retryMs > deadlineMs) throw error
        await new Promise<void>((resolve) => clock.setTimer(retryMs, resolve))
      }
    }
  }

  /** For the broker that leads the partition. */
  async #appendHere({ topicId, index, expectedEnd, records }: ConditionalAppend): Promise<number> {
    const { partitions, validator, world } = this.#options
    const partition = partitions.get(topicId, index)
    if (partition === undefined) throw new Refused('NOT_LEADER_OR_FOLLOWER')
    const request = { version: produceVersion, nowMs: world.clock.now(), isForAll: true }
    const verdict = await new Promise<Verdict>((resolve) =>
      validator.validate(partition, records, request, resolve),
    )
    const { replica, name } = partition
    // Nothing is awaited between the comparison and the append, which fixes the offsets.
    if (partition.refusal(-1) === null && replica.log.end !== expectedEnd) {
      throw new Refused(
        'OFFSET_OUT_OF_RANGE',
        `${name} ends at offset ${replica.log.end}, not at ${expectedEnd}`,
      )
    }
    const appended = partition.append(records, { ...request, verdict })
    await withTimeout(world.clock, whenCommitted(replica, appended), timeoutMs, () => {
      throw new Refused('REQUEST_TIMED_OUT', 'not committed within the time-out, but it may still be')
    })
    return appended.baseOffset
  }
}
