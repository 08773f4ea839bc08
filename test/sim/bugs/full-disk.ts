/** Bugs that matter when the disk is full: the broker must go on without a restart. */
import type { Fullness } from '../disk-faults.ts'
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'
import { clusterWith, every, threeBrokers, withoutWal, withSettings } from './scenarios.ts'

const fullDisks = clusterWith(
  1,
  every(500, (atMs) => ({ kind: 'fillDisk', atMs, node: 1, forMs: 200 })),
)

/** A plan in which the disk is completely full while topics are created and deleted. Preallocation is off. */
const noRoom = (plan: Plan): Plan => {
  const faults = every(1600, (atMs) => ({ kind: 'fillDisk', atMs, node: 1, forMs: 1500, leftBytes: 0 }))
  const single = clusterWith(1, faults)(plan)
  const clients = { ...single.clients, managesTopics: true }
  return withSettings({ ...single, clients }, { 'lograft.preallocate.bytes.max': 0 })
}

/** Records fill the disks, while slow devices keep many of them waiting. */
const slowlyFilled =
  (syncMaxMs: number, ...freeBytes: readonly number[]) =>
  (plan: Plan): Plan => {
    const cluster = clusterWith(freeBytes.length, [])(plan)
    const clients = { ...cluster.clients, rawProducers: 20 }
    const settings = { 'lograft.disk.free.bytes.min': 40_000, threadPoolWriteBytesMin: 1 }
    const changes = { clients, syncMaxMs, durationMs: 8000, freeBytes }
    return withSettings({ ...cluster, ...changes }, settings)
  }

/** One of three disks fills up. Each write needs new space, because nothing is preallocated. */
const fullMinority =
  (fullness: Fullness) =>
  (plan: Plan): Plan => ({
    ...withSettings(withoutWal(threeBrokers()(plan)), { 'lograft.preallocate.bytes.max': 0 }),
    durationMs: 1000,
    fullMinority: { fullness, shutdown: null },
  })

export const fullDiskBugs: readonly Bug[] = [
  {
    name: 'a leader that is out of disk space keeps its partitions',
    caughtBy: /^full disks on a minority stop /,
    seed: 0,
    scenario: fullMinority(200_000_000),
    edits: [edit('replica/leader-choice', 'return toBest(withSpace, condition)', 'return null;')],
  },
  {
    name: 'a full disk is taken for a broken one',
    caughtBy: /^metadata: .* of the core does not answer/,
    seed: 0,
    scenario: fullDisks,
    edits: [edit('base/errors', 'shortageCodes.has(cause.code)', 'false')],
  },
  {
    name: 'what found no room is not written again',
    caughtBy: /in the core .*: KAFKA_STORAGE_ERROR/,
    seed: 0,
    scenario: fullDisks,
    edits: [edit('replica/log-sync', 'this.#context.scheduleSync(stallRetryMs)', 'void 0')],
  },
  {
    name: 'the reserve does not count records that are accepted and not written yet',
    caughtBy: /has used up its reserve/,
    seed: 0,
    scenario: slowlyFilled(300, 150_000),
    edits: [edit('broker/storage/space-plan', '(logs?.unwrittenBytes ?? 0) + ', '')],
  },
  {
    name: 'the reserve is never released',
    caughtBy: /cannot be deleted to make room/,
    seed: 0,
    scenario: noRoom,
    edits: [edit('broker/storage/disk-space', 'releasableBytes(before, purpose)', '0')],
  },
  {
    name: 'partitions that were created without room stay offline',
    caughtBy: /^leaders: .* has none/,
    seed: 0,
    scenario: noRoom,
    edits: [edit('broker/replicas/reconciler', 'runner.retryAfterShortage()', 'undefined')],
  },
]
