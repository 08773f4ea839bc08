/** Bugs of transactions: in partitions, in their coordinator and in the offsets of groups. */
import type { Fault } from '../faults.ts'
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'
import { clusterWith } from './scenarios.ts'

/** Several producers and consumers of transactions, and hardly anything else. */
const transactional =
  (scenario: (plan: Plan) => Plan, producers = 3) =>
  (plan: Plan): Plan => {
    const clients = { producers: 0, rawProducers: 1, readers: 1, offsetCommitters: 0, offsetListers: 0 }
    const changed = scenario(plan)
    const replicas = changed.brokers.length
    const transactions = { producers, transactionalIds: producers, consumers: 2, partitions: 2, replicas }
    return { ...changed, clients: { ...changed.clients, ...clients }, transactions }
  }

const calm = transactional(clusterWith(1, []))

/**
 * Between a decision and the end of its transaction lies at least one sync, so the disk is slow. The kills begin when
 * the topics exist, and leave many producers the time to reach their decisions.
 */
function slowRestarts(plan: Plan): Plan {
  const kills = [1800, 2600, 3400].map((atMs): Fault => ({ kind: 'kill', atMs, node: 1, downMs: 20 }))
  return { ...transactional(clusterWith(1, kills), 10)(plan), syncMaxMs: 30 }
}

/** That check alone would refuse a read above the last stable offset. */
const withoutOpenRangeCheck = edit(
  'broker/partitions/partition',
  'lastStableOffset(Infinity) < to',
  'lastStableOffset(Infinity) < 0',
)

export const transactionBugs: readonly Bug[] = [
  {
    name: 'read_committed ends at the high watermark',
    caughtBy: /^early-read:/,
    seed: 0,
    scenario: calm,
    edits: [
      edit('broker/partitions/partition', 'log.producers.lastStableOffset(highWatermark)', 'highWatermark'),
      withoutOpenRangeCheck,
    ],
  },
  {
    name: 'aborted transactions are not reported',
    caughtBy: /^aborted-read:/,
    seed: 0,
    scenario: calm,
    edits: [edit('handlers/records/fetch-response', 'response.abortedTransactions = ', 'void ')],
  },
  {
    name: 'a new coordinator does not complete transactions',
    caughtBy: /is decided up to|is in state Prepare/,
    seed: 0,
    scenario: slowRestarts,
    edits: [edit('broker/transactions/transactions-topic', 'of listed', 'of []')],
  },
  {
    name: 'offsets of aborted transactions count',
    caughtBy: /^offset:/,
    seed: 0,
    scenario: calm,
    edits: [
      edit('machines/groups/pending-offsets', 'if (isCommit && !ended.isOutdated)', 'if (!ended.isOutdated)'),
    ],
  },
]
