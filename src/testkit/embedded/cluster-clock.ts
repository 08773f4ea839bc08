/** Advances the wall clock of all brokers, and does at once what they would have done in that time. */
import type { LocalBroker } from '../../broker/local-broker.ts'
import { groupsTopicName, transactionsTopicName } from '../../broker/partitions/internal-topics.ts'
import { checkArguments } from './check-options.ts'
import type { ClusterView } from './cluster-view.ts'
import { type Duration, millisecondsOf } from './duration.ts'
import type { KitContext } from './kit-context.ts'
import { pendingReplication } from './pending-work.ts'
import { pendingWrites } from './pending-writes.ts'
import { type TimeoutOptions, timeoutChecks } from './waits.ts'

export interface ClusterClock {
  /** The wall clock of the brokers, in ms since 1970. */
  now(): number
  /**
   * Moves the wall clock of all brokers forward, by milliseconds or a duration such as '90s', '1h 30m' or '2w'.
   * Resolves when transactions have timed out, also those of connected producers; offsets of groups, idle
   * producers and transactional ids have expired if they are due; and retention and compaction have run. Sessions of group members and
   * of SASL, idle connections, quotas, elections and the delays of faults keep real time.
   *
   * Jobs whose delay or backoff is over become due; `settled` waits until they are handled. The `delayMs` of a client in
   * this process counts from the advanced clock.
   *
   * A record that is produced afterwards is new, although its client stamps it with real time, and
   * `message.timestamp.before.max.ms` accepts either clock. LogAppendTime and the expiry of tokens follow the advanced
   * clock. A broker that is down catches up when it restarts. After the first advance, the time between two runs on one
   * `dataDir` counts for expiry too.
   */
  advance(duration: Duration, options?: TimeoutOptions): Promise<void>
}

/**
 * The limit on rounds, each of which compacts as many keys as fit into memory. Without it, producers that keep writing
 * would keep compaction going forever.
 */
const compactionRoundsMax = 100

export async function advanceClock(
  context: KitContext,
  duration: Duration,
  options: TimeoutOptions = {},
): Promise<void> {
  const totalMs = millisecondsOf(duration, 'clock.advance: the duration')
  checkArguments('clock.advance', options, timeoutChecks)
  const { clock, view, waits } = context
  await waits.until('clock.advance', pendingWrites(context), options)
  const startMs = clock.advancedMs
  for (const ms of [...compactionStops(view).filter((stop) => stop < totalMs), totalMs]) {
    clock.advancedMs = startMs + ms
    for (const { broker } of view.connected) broker.shareGroups.clockJumped()
    await runMaintenance(context, 'clock.advance', options)
  }
}

/**
 * The times from now at which records become eligible for compaction. The clock stops there, because a tombstone's
 * delete.retention.ms counts from its first compaction.
 */
function compactionStops(view: ClusterView): number[] {
  if (view.serving.length === 0) return []
  const stops = view.topics.flatMap((topic) => {
    const settings = view.replicas(topic, 0)[0]?.partition.settings
    return settings?.isCompacted === true ? [0, settings.segmentMs + 1, settings.minCompactionLagMs + 1] : []
  })
  return [...new Set(stops)].sort((a, b) => a - b)
}

/** Runs everything that depends on the wall clock, on the partitions that have a majority. */
export async function runMaintenance(
  { view, waits, clock }: KitContext,
  method: string,
  options: TimeoutOptions = {},
): Promise<void> {
  const onAll = (work: (broker: LocalBroker) => Promise<unknown>) =>
    Promise.all(view.connected.map(({ broker, instance }) => instance.whileAlive(work(broker))))
  const step = (work: () => Promise<unknown>, pending: () => string[] = () => []) =>
    waits.until(method, async () => (view.serving.length === 0 ? [] : await work().then(pending)), options)
  const replicated = () =>
    step(
      async () => {},
      () => pendingReplication(view, (topic, index) => view.canElect(topic, index)),
    )
  await replicated()
  await step(
    async () => {},
    () => loadingCoordinators(view),
  )
  // Expire transactions first, because an open one holds back its offsets, retention and compaction.
  await step(() => onAll(expireTransactions))
  await step(
    async () => {},
    () => overdueTransactions(view, clock.now()),
  )
  await replicated()
  await step(() => onAll(expireOffsets))
  await step(() => onAll((broker) => broker.snapshots.retention.sweep()))
  await step(() => onAll((broker) => broker.retention.sweep({ endsNotices: true })))
  await replicated()
  await step(async () => {
    for (let round = 0; round < compactionRoundsMax; round++) {
      await onAll((broker) => broker.removalOffsets.refresh())
      if (!(await onAll((broker) => broker.logCleaner.cleanDue())).includes(true)) return
    }
  })
}

/** A partition has a leader before its coordinator has replayed the log. */
export function loadingCoordinators(view: ClusterView): string[] {
  return view.connected.flatMap(({ broker }) => {
    const led = (name: string): number => {
      const topic = view.topic(name)
      return topic?.placements.filter((_, index) => broker.partition(topic.id, index)?.isReady).length ?? 0
    }
    const isLoading =
      broker.coordinators.all().length < led(groupsTopicName) ||
      broker.transactions.all().length < led(transactionsTopicName)
    return isLoading ? `a coordinator on broker ${broker.nodeId} is loading` : []
  })
}

async function expireTransactions(broker: LocalBroker): Promise<void> {
  for (const coordinator of broker.transactions.all()) {
    await coordinator.execute({ type: 'expire' })
    await coordinator.execute({ type: 'tick' })
  }
}

function overdueTransactions(view: ClusterView, nowMs: number): string[] {
  return view.transactions
    .filter(([, { phase, startMs, timeoutMs }]) => phase === 'Ongoing' && startMs + timeoutMs < nowMs)
    .map(([id]) => `the transaction of '${id}' has not timed out`)
}

async function expireOffsets(broker: LocalBroker): Promise<void> {
  for (const coordinator of broker.coordinators.all()) {
    const isSweeping = () => coordinator.query(({ sweep }) => sweep.groupIds.length > 0)
    // Sweep twice if a sweep is in progress, because it passed some groups before the clock was advanced.
    for (let sweeps = isSweeping() ? 2 : 1; sweeps > 0; sweeps--) {
      do await coordinator.execute({ type: 'expire' })
      while (isSweeping())
    }
    await broker.groupEviction.check(coordinator)
  }
}
