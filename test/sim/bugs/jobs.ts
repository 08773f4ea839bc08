/** Bugs in delayed jobs, backoff, dead letters and leases. */
import type { Fault } from '../faults.ts'
import { jobsTopic, type QueuePlan } from '../groups/plans.ts'
import { withBacklog } from '../jobs/backlog-plan.ts'
import type { MaintenancePlan } from '../jobs/maintenance.ts'
import { withMaintenance } from '../jobs/maintenance-plan.ts'
import type { JobsPlan, Library } from '../jobs/plan.ts'
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'
import { attacks, withQueue } from './groups.ts'

const usual: JobsPlan = {
  codec: 'none',
  delays: 'long',
  backoff: null,
  deadLetters: 'copies',
  workersAfterMs: 0,
}
const backoff = { type: 'exponential', delayMs: 700, maxMs: 1500, jitter: 0 } as const

const withJobs = (
  jobs: Partial<JobsPlan> = {},
  faults: readonly Fault[] = [],
  queue: Partial<QueuePlan> = {},
) => withQueue({ ...queue, jobs: { ...usual, ...jobs } }, faults)

/** Planned maintenance, whatever the seed stands for. Its remainder by 3 decides whether there is an upgrade. */
const maintained = (changes: Partial<MaintenancePlan>) => (plan: Plan) =>
  withMaintenance(plan, { hasCrashingJob: false, replacedEveryMs: Infinity, ...changes })

const backlogOf = (library: Library, isSkewed: boolean) => (plan: Plan) =>
  withBacklog(plan, { libraries: [library, library, library], isSkewed })
const everyPartitionForAll = edit('machines/groups/assignors/share', 'assignor === everyPartition', 'true')

const archiver = 'broker/share/archiver'
const sharePartition = 'broker/share/share-partition'

export const jobBugs: readonly Bug[] = [
  {
    name: 'a delayed job is due two milliseconds early',
    caughtBy: /^job-early:/,
    seed: 0,
    scenario: withJobs(),
    edits: [
      edit(sharePartition, '{ offset, dueMs, attempts: 0 }', '{ offset, dueMs: dueMs - 2, attempts: 0 }'),
    ],
  },
  {
    name: 'the delay of a job uses a delivery',
    caughtBy: /^job-delivery-used:/,
    seed: 0,
    scenario: withJobs(),
    edits: [edit(sharePartition, 'dueMs, attempts: 0 }', 'dueMs, attempts: 1 }')],
  },
  {
    name: 'the backoff of a job is not stored',
    caughtBy: /^retry-early:/,
    seed: 0,
    scenario: withJobs({ backoff }, attacks(jobsTopic, 'kill', 1100)),
    edits: [
      edit(
        'broker/share/waiting-list',
        'added.push(change)',
        'added.push(change.attempts > 0 ? { ...change, dueMs: 1 } : change)',
      ),
    ],
  },
  {
    name: 'a dead letter is written before the failure of its job is stored',
    caughtBy: /^dead-letter-accepted:/,
    seed: 3,
    // The coordinator pauses, so that failures are not stored. Then the queue's leader crashes and forgets them.
    scenario: withJobs(
      { delays: 'none' },
      [
        ...attacks('__consumer_offsets', 'pause'),
        ...attacks(jobsTopic, 'kill', 700, 200).map((fault) => ({ ...fault, atMs: fault.atMs + 60 })),
      ],
      { deliveryLimit: 5 },
    ),
    edits: [edit(archiver, 'await writer.commit()', '')],
  },
  {
    name: 'a lease ends with its connection',
    caughtBy: /^job-started-twice:/,
    seed: 0,
    scenario: maintained({ concurrency: 4 }),
    edits: [edit('broker/share/delivery', 'reconnectGraceMs = 5000', 'reconnectGraceMs = 0')],
  },
  {
    name: 'a crash is blamed on every job of its worker',
    caughtBy: /^healthy-dead-letter:/,
    seed: 0,
    scenario: maintained({ hasCrashingJob: true, concurrency: 4 }),
    edits: [edit('../client/share/isolation', 'hasCrashedAlone && crashes >= crashesMax', 'crashes > 0')],
  },
  {
    name: 'a worker does not fetch again after its claim',
    caughtBy: /^worker-idle:/,
    seed: 0,
    scenario: maintained({}),
    edits: [
      edit(
        '../client/share/share-fetcher',
        'if (this.unclaimed.has(key))',
        'if (this.unclaimed.has(key) || this.#leaderCheckAt > 0)',
      ),
    ],
  },
  {
    name: "Java's share consumers get every partition",
    caughtBy: /^job-repeated:/,
    seed: 0,
    scenario: backlogOf('java', false),
    edits: [everyPartitionForAll],
  },
  {
    name: "librdkafka's share consumers get every partition",
    caughtBy: /^backlog-slow:/,
    seed: 0,
    scenario: backlogOf('librdkafka', true),
    edits: [everyPartitionForAll],
  },
  {
    name: 'retention deletes the unfinished jobs of a declared queue',
    caughtBy: /queue-deleted:/,
    seed: 0,
    scenario: withJobs({ isDeclared: true, backoff, deadLetters: 'copies' }, [], { hazards: ['retention'] }),
    edits: [edit('broker/partitions/queue-limit', '!hasHold(settings)', 'true')],
  },
]
