/** What the routes of the HTTP port work with. They read and change the cluster through the client of their caller. */

import type { BrokerEvent } from '../base/event.ts'
import type { Figures } from '../broker/figures.ts'
import type { BrokerStatus, ClusterReports, HostStatus } from '../broker/status.ts'
import type { MemoryUses } from '../config/memory-budget.ts'
import type { DurationHistogram } from '../io/duration-histogram.ts'
import type { EventCount } from '../io/event-counter.ts'
import type { Workers } from '../io/workers.ts'
import type { Clock } from '../io/world.ts'
import type { Authorizer } from '../machines/security/authorizer.ts'
import type { SharedSchemaStore } from '../registry/shared-store.ts'
import type { AuthenticationCount, Authenticator } from '../security/authentication/authenticator.ts'
import type { HttpAdmission, IdleConnections } from '../server/http-admission.ts'
import type { ApiMetrics, QuotaMetrics } from '../server/request-metrics.ts'

export interface HttpContext {
  admitConnection(address: string, idle: IdleConnections): HttpAdmission
  readonly authenticator: Authenticator
  /** See `Broker.authorizer`. */
  readonly authorizer: Authorizer | null
  /** See `MigrationFence`. */
  readonly migrationFence: {
    admit<T>(write: () => T | Promise<T>): Promise<T>
    isCopying(id: string): boolean
  }
  readonly schemas: Pick<SharedSchemaStore, 'read' | 'readUnless' | 'write'>
  /** For metrics and probes. */
  readonly status: BrokerStatus
  /** Under a supervisor, metrics and probes cover all its brokers. */
  readonly host?: HostStatus | undefined
  /** For statistics. The routes filter them by what their caller may describe. */
  readonly reports: ClusterReports
  readonly clock: Clock
  /** For work that would stall the event loop. */
  readonly workers: Workers
  figures(): Figures
  memoryUses(): MemoryUses
  spoolBytes(): number
  requests(): readonly ApiMetrics[]
  authentications(): readonly AuthenticationCount[]
  readonly quotas: QuotaMetrics
  /** How long the disk took to confirm writes. */
  readonly syncs: DurationHistogram
  /** How often the broker has reported each event. */
  events(): readonly EventCount[]
  readonly onEvent: (event: BrokerEvent) => void
}
