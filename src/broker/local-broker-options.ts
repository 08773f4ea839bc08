import type { BrokerEvent } from '../base/event.ts'
import type { Settings } from '../config/settings.ts'
import type { LoopBudget } from '../io/loop-budget.ts'
import type { World } from '../io/world.ts'
import type { LogMemory } from '../log/segmented-log.ts'
import type { TlsContexts } from '../tls/tls-contexts.ts'
import type { Address, PeerPort } from './cluster/cluster-peers.ts'
import type { RecompressionThread } from './partitions/log-cleaner.ts'
import type { RegisteredSchemas } from './partitions/schema-validation.ts'
import type { Traffic } from './partitions/traffic.ts'
import type { ValidationThread } from './partitions/validation-threads.ts'
import type { Voter } from './storage/identity.ts'

export interface LocalBrokerOptions {
  readonly nodeId: number
  readonly world: World
  readonly loopBudget: LoopBudget
  readonly dataDir: string
  readonly settings: Settings
  readonly openFilesMax: number
  /** The memory that this process may use. */
  readonly memoryBytes: number
  readonly logMemory: LogMemory
  readonly schemas?: RegisteredSchemas
  /** Absent: what producers write is not counted. */
  readonly traffic?: Traffic
  /** Absent: everything is compressed on the event loop. */
  readonly recompressionThread?: RecompressionThread | undefined
  /** Absent: large batches are validated on the event loop. */
  readonly validationThreads?: readonly ValidationThread[]
  /**
   * The controllers that the cluster begins with; [] for a single broker, or when the data folder knows them.
   */
  readonly voters: readonly Voter[]
  /** Where a broker with an empty data folder finds any broker of the cluster that it is to join. */
  readonly join?: readonly Address[]
  readonly peer: PeerPort
  readonly tls: TlsContexts
  readonly onEvent: (event: BrokerEvent) => void
  /** Called when the cluster has removed this broker, which then has to stop. */
  readonly onRetired: () => void
}
