/** The metrics of deliveries to share groups, from the partitions that this broker leads. */
import type { ShareMetrics } from '../../broker/share/share-metrics.ts'
import type { HttpContext } from '../context.ts'
import { counter, gauge, type Metric } from './metric.ts'

const of =
  (field: Exclude<keyof ShareMetrics, 'acknowledgedRecords' | 'waiting'>) =>
  ({ figures }: HttpContext): number =>
    figures().shareGroups?.[field] ?? 0

export const shareGroupMetrics: readonly Metric<HttpContext>[] = [
  counter(
    'lograft_share_acquired_records_total',
    [],
    'Deliveries to share groups, repeated ones included.',
    of('acquiredRecords'),
  ),
  counter(
    'lograft_share_acknowledged_records_total',
    ['type'],
    'Acknowledgements by type: accept, release, reject, renew or gap.',
    ({ figures }) =>
      Object.entries(figures().shareGroups?.acknowledgedRecords ?? {}).map(([type, count]) => [
        { type },
        count,
      ]),
  ),
  counter(
    'lograft_share_expired_locks_total',
    [],
    'Records whose acquisition lock has expired.',
    of('expiredLocks'),
  ),
  counter(
    'lograft_share_archived_records_total',
    [],
    'Records that were archived at the delivery limit.',
    of('archivedRecords'),
  ),
  counter(
    'lograft_share_dead_letters_total',
    [],
    'Dead letters that were committed.',
    ({ figures }) => figures().deadLetters?.written ?? 0,
  ),
  counter(
    'lograft_share_dead_letter_omitted_copies_total',
    [],
    'Dead letters that only name their record, although the group asks for copies.',
    ({ figures }) => figures().deadLetters?.omittedCopies ?? 0,
  ),
  counter(
    'lograft_share_dead_letter_write_failures_total',
    [],
    'Writes of dead letters that have failed. They are retried.',
    ({ figures }) => figures().deadLetters?.failedWrites ?? 0,
  ),
  counter(
    'lograft_share_deleted_records_total',
    ['state'],
    'Records that were deleted before a share group had finished them, by state: waiting, or other (in flight, or not reached by a fetch).',
    ({ figures }) =>
      Object.entries(figures().shareGroups?.waiting?.deleted ?? {}).map(([state, count]) => [
        { state },
        count,
      ]),
  ),
  counter(
    'lograft_share_state_writes_total',
    [],
    'Writes of delivery state to a coordinator.',
    of('stateWrites'),
  ),
  counter(
    'lograft_share_state_write_failures_total',
    [],
    'Writes of delivery state that have failed.',
    of('failedStateWrites'),
  ),
  gauge('lograft_share_sessions', [], 'Share sessions on this broker.', of('sessions')),
  gauge(
    'lograft_share_partitions',
    [],
    'Pairs of a share group and a partition that are in memory.',
    of('partitions'),
  ),
  gauge(
    'lograft_share_in_flight_records',
    [],
    'Records that are acquired or wait to be delivered again.',
    of('inFlightRecords'),
  ),
  gauge(
    'lograft_share_waiting_records',
    [],
    "Records in memory that are delayed or back off. Each counts on its leader and on its group's coordinator.",
    ({ figures }) => figures().shareGroups?.waiting?.records ?? 0,
  ),
  gauge(
    'lograft_share_waiting_records_limit',
    [],
    "How many waiting records this broker's memory allows.",
    ({ figures }) => figures().shareGroups?.waiting?.recordsMax ?? 0,
  ),
]
