/** What the registry needs from its broker besides the gateway. It gives no write access to the broker. */
import type { LoopBudget } from '../../io/loop-budget.ts'
import type { Clock } from '../../io/world.ts'

/** What the cluster's feature level lets the registry write. */
export interface RecordLevel {
  /** Whether every broker understands contexts, aliases, metadata and rules. Earlier releases would ignore them. */
  readonly isExtended: boolean
  /** Whether every broker finds a JSON Schema that is stored with its white space. */
  readonly findsVerbatimJson: boolean
  /** Returns the error message for using one of those features too early. */
  refusalOf(what: string): string
}

export interface RawRecord {
  readonly offset: number
  readonly timestamp: number
  readonly key: Buffer | null
  readonly value: Buffer | null
}

export interface RegistryHost {
  readonly clock: Clock
  readonly loopBudget: Pick<LoopBudget, 'yieldIfSpent'>
  readonly recordLevel: RecordLevel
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
