/** The broker's side of `RegistryHost` (src/registry/host.ts). */
import { releaseAll } from '../../base/buffer-pool.ts'
import { Faulted, Refused } from '../../base/errors.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import type { Clock } from '../../io/world.ts'
import { schemasTopicName } from '../../protocol/schemas-topic.ts'
import { isControl } from '../../records/batch.ts'
import { type RecordView, readRecords } from '../../records/records.ts'
import { batchPositions } from '../../records/scan.ts'
import type { Broker } from '../broker.ts'
import { schemasReadLimits } from '../partitions/direct-writes.ts'
import { WriteTurns } from './write-turns.ts'

const readBytes = 262_144

export class RegistrySupport {
  readonly clock: Clock
  readonly loopBudget: LoopBudget
  readonly #broker: Broker
  readonly #turns: WriteTurns

  constructor(broker: Broker) {
    this.clock = broker.world.clock
    this.loopBudget = broker.loopBudget
    this.#broker = broker
    this.#turns = new WriteTurns(broker.calls, this.clock)
  }

  get stateBytesMax(): number {
    return this.#broker.settings.heapShare('schemas')
  }

  get topicId(): string | undefined {
    return this.#broker.image.topics.byName(schemasTopicName)?.id
  }

  inTurn<Result>(write: () => Promise<Result>): Promise<Result> {
    const { leaders, nodeId } = this.#broker
    return this.#turns.run(leaders.leaderOf(this.topicId ?? '', 0) ?? nodeId, write)
  }

  /** Yields the local replica's committed records. If a read fails it ends, and the registry asks the leader. */
  async *readLocal(from: number): AsyncGenerator<RecordView> {
    const topicId = this.topicId ?? ''
    try {
      for (let offset = from; ;) {
        const local = this.#broker.partition(topicId, 0)
        if (local === undefined || local.isClosed || offset >= local.highWatermark) return
        const limits = { boundOffset: local.highWatermark, maxBytes: readBytes, minOne: true }
        const { batches, nextOffset } = await local.replica.log.read(offset, limits)
        const copy = Buffer.concat(batches)
        releaseAll(batches)
        for (const at of batchPositions(copy))
          if (!isControl(copy, at)) yield* readRecords(copy, at, schemasReadLimits)
        if (nextOffset <= offset) return
        offset = nextOffset
      }
    } catch (error) {
      if (!(error instanceof Faulted) && !(error instanceof Refused)) throw error
    }
  }

  close(): void {
    this.#turns.close()
  }
}
