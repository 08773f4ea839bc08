/** Bugs in consumer groups and share groups. */
import type { Attack, Fault } from '../faults.ts'
import { type ConsumerGroupPlan, jobsTopic, type QueuePlan } from '../groups/plans.ts'
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'
import { clusterWith, every, withSettings } from './scenarios.ts'

/** A cluster without the clients of the plain topics. Faults need three brokers. */
function quiet(plan: Plan, faults: readonly Fault[]): Plan {
  const cluster = clusterWith(faults.length === 0 ? 1 : 3, faults)(plan)
  const none = { producers: 0, rawProducers: 0, readers: 0, offsetListers: 0, offsetCommitters: 0 }
  const clients = {
    ...cluster.clients,
    ...none,
    metadataReaders: 0,
    deletesRecords: false,
    managesTopics: false,
  }
  const settings = { 'offsets.topic.num.partitions': 1, appendBytesMax: 1_048_576, appendsInFlightMax: 64 }
  return withSettings({ ...cluster, clients, syncMaxMs: 4 }, settings)
}

const withGroup =
  (changes: Partial<ConsumerGroupPlan> = {}, faults: readonly Fault[] = []) =>
  (plan: Plan): Plan => {
    const cluster = quiet(plan, faults)
    const group = {
      members: 3,
      classicChance: 0,
      startsClassic: false,
      staticMembers: 0,
      addsPartitions: false,
    }
    const replicas = cluster.brokers.length
    return { ...cluster, consumerGroup: { ...group, classicAssignor: 'range', replicas, ...changes } }
  }

export const withQueue =
  (changes: Partial<QueuePlan> = {}, faults: readonly Fault[] = []) =>
  (plan: Plan): Plan => {
    const cluster = quiet(plan, faults)
    const queue = { workers: 3, partitions: 1, deliveryLimit: 3, isReadCommitted: true, hazards: [] }
    return { ...cluster, queue: { ...queue, replicas: cluster.brokers.length, ...changes } }
  }

export const attacks = (partition: string, attack: Attack, everyMs = 700, forMs = 400) =>
  every(everyMs, (atMs) => ({ kind: 'attackLeader', atMs, partition, attack, forMs }))

const reconcile = 'machines/groups/modern/reconcile'
const sharePartition = 'broker/share/share-partition'

export const groupBugs: readonly Bug[] = [
  {
    name: 'a partition is assigned before its owner has revoked it',
    caughtBy: /^group-two-owners:/,
    seed: 0,
    scenario: withGroup(),
    edits: [edit(reconcile, 'return owner === undefined || owner === id', 'return true;')],
  },
  {
    name: 'a commit with any older member epoch is accepted',
    caughtBy: /^group-unfenced:/,
    seed: 0,
    scenario: withGroup(),
    edits: [edit('machines/groups/modern/offset-fencing', ' || !ownsAll', '')],
  },
  {
    name: 'a heartbeat that changes nothing does not extend the session',
    caughtBy: /^group-expelled:/,
    seed: 2,
    scenario: withGroup(),
    edits: [
      edit(
        'machines/groups/modern/consumer-heartbeat',
        "edit.renew(member, 'stop', acknowledged)",
        "progress === member.progress || edit.renew(member, 'stop', acknowledged);",
      ),
    ],
  },
  {
    name: 'a new coordinator starts no session timers',
    caughtBy: /group-unsettled:/,
    seed: 0,
    scenario: withGroup({ members: 4 }, attacks('__consumer_offsets', 'kill')),
    edits: [edit('machines/groups/modern/removal', 'of group.members.values()', 'of []')],
  },
  {
    name: 'an acknowledgement is confirmed before it is stored',
    caughtBy: /^queue-redelivered:/,
    seed: 0,
    scenario: withQueue({}, attacks(jobsTopic, 'isolate')),
    edits: [
      edit(
        'handlers/share/share-request',
        'await result.written?.commit()',
        'result.written?.commit().catch(() => {});',
      ),
    ],
  },
  {
    name: 'a new leader forgets the delivery counts',
    caughtBy: /^queue-count-lost:/,
    seed: 0,
    scenario: withQueue({ deliveryLimit: 5 }, attacks(jobsTopic, 'kill')),
    edits: [edit(sharePartition, 'lastOffset + 1, deliveryCount)', 'lastOffset + 1, 0)')],
  },
  {
    name: 'a record is archived one delivery early',
    caughtBy: /^queue-lost:/,
    seed: 0,
    scenario: withQueue(),
    edits: [
      edit(sharePartition, 'span.attempts >= deliveryCountLimit', 'span.attempts + 1 >= deliveryCountLimit'),
    ],
  },
  {
    name: 'a record is archived one delivery late',
    caughtBy: /^queue-over-limit:/,
    seed: 0,
    scenario: withQueue(),
    edits: [
      edit(sharePartition, 'span.attempts >= deliveryCountLimit', 'span.attempts > deliveryCountLimit'),
    ],
  },
  {
    name: 'a locked record is acquired again',
    caughtBy: /^queue-locked-twice:/,
    seed: 0,
    scenario: withQueue(),
    edits: [
      edit(sharePartition, 'if (span?.owner === null)', 'if (span !== undefined)'),
      edit(sharePartition, 'if (span.owner !== null) continue', ''),
    ],
  },
  {
    name: 'a share group is not told which transactions were aborted',
    caughtBy: /^queue-aborted:/,
    seed: 0,
    scenario: withQueue({ hazards: ['transactions'] }),
    edits: [edit('broker/share/acquire-batches', 'new AbortedFilter(aborted)', 'new AbortedFilter([])')],
  },
  {
    name: 'the leases of the previous leader never expire',
    caughtBy: /queue-stuck:/,
    seed: 0,
    scenario: withQueue({}, attacks(jobsTopic, 'kill')),
    edits: [edit(sharePartition, "'inherited', leaseDeadlineMs)", "'inherited', Infinity)")],
  },
]
