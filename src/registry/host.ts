/** What the registry needs from its broker besides the gateway. It gives no write access to the broker. */
import type { LoopBudget } from '../io/loop-budget.ts'
import type { Clock } from '../io/world.ts'

export interface RawRecord {
  readonly offset: number
  readonly timestamp: number
  readonly key: Buffer | null
  readonly value: Buffer | null
}

export interface RegistryHost {
  readonly clock: Clock
  readonly loopBudget: Pick<LoopBudget, 'yieldIfSpent'>
  /** The heap that the registry's state may take; no limit if absent. */
  readonly stateBytesMax?: number
  /** The id of the topic `_schemas`; undefined while it does not exist. */
  readonly topicId: string | undefined
  /** Runs a write when it is this broker's turn. */
  inTurn<Result>(write: () => Promise<Result>): Promise<Result>
  /** Reads what this broker's replica knows to be committed, if it has one. That needs no quorum. */
  readLocal(from: number): AsyncIterable<RawRecord>
  close(): void
}
