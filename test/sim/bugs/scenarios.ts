/** Scenarios for planted bugs: plans whose faults make the moment likely in which a bug matters. */
import { linksBetween } from '../attack.ts'
import type { Attack, Fault } from '../faults.ts'
import type { CompactionPlan } from '../features.ts'
import type { RemovedFiles } from '../file-removal.ts'
import type { Plan } from '../plan.ts'

const durationMs = 3500

/** Uses so many brokers. All are controllers, and all have a replica of every partition. */
export const withBrokers =
  (count: number) =>
  (plan: Plan): Plan => {
    const brokers = Array.from({ length: count }, (_, i) => i + 1)
    const topics = plan.topics.map((topic) => ({ ...topic, replicas: count }))
    const core = brokers.slice(0, (count >>> 1) + 1)
    return { ...plan, brokers, voters: brokers, topics, core, faults: faultsWithin(plan.faults, count) }
  }

/** Changes faults so that they concern only the first `count` brokers. */
function faultsWithin(faults: Plan['faults'], count: number): Plan['faults'] {
  const exists = (link: readonly number[]): boolean => Math.max(...link) <= count
  return faults.map((fault) => {
    if ('node' in fault) return { ...fault, node: ((fault.node - 1) % count) + 1 }
    if (fault.kind === 'reassign') return { ...fault, replicas: fault.replicas.filter((id) => id <= count) }
    if (fault.kind === 'cut') return { ...fault, links: fault.links.filter(exists) }
    if (fault.kind !== 'swizzleClog') return fault
    return { ...fault, links: fault.links.filter(exists), healed: fault.healed.filter(exists) }
  })
}

export const withSettings = (plan: Plan, settings: Plan['settings']): Plan => ({
  ...plan,
  settings: { ...plan.settings, ...settings },
})

/** For bugs in the sync of a segment, which the write-ahead log makes rare. */
export const withoutWal = (plan: Plan): Plan => withSettings(plan, { walRecordBytesMax: 0 })

export const withElectionTimeout = (plan: Plan, electionTimeoutMs: number): Plan => ({
  ...withSettings(plan, {
    'lograft.election.timeout.ms': electionTimeoutMs,
    'lograft.heartbeat.ms': electionTimeoutMs / 4,
    tickMs: electionTimeoutMs / 8,
    peerConnectTimeoutMs: 2 * electionTimeoutMs,
    peerIdleTimeoutMs: 2 * electionTimeoutMs,
  }),
  electionTimeoutMs,
})

/** So many brokers with one topic, a few clients, and these faults instead of those of the seed. */
export const clusterWith =
  (count: number, faults: readonly Fault[]) =>
  (plan: Plan): Plan => {
    const clients = {
      ...plan.clients,
      rawProducers: 2,
      readers: 2,
      offsetListers: 1,
      offsetCommitters: 1,
      groupMembers: 0,
    }
    const inOrder = [...faults].sort((a, b) => a.atMs - b.atMs)
    const topics = plan.topics.slice(0, 1).map((topic) => ({ ...topic, configs: {} }))
    const net = { delayMs: 0.5, jitterMs: 1 }
    const cluster = withBrokers(count)({ ...plan, clients, topics, net, durationMs, faults: inOrder })
    return withElectionTimeout(cluster, 160)
  }

export const threeBrokers = (...faults: readonly Fault[]) => clusterWith(3, faults)

/** All producers write to one partition. */
export const onePartition = (plan: Plan): Plan => ({
  ...plan,
  topics: plan.topics.map((topic) => ({ ...topic, partitions: 1 })),
  clients: { ...plan.clients, rawProducers: 8, offsetListers: 0, offsetCommitters: 0, producers: 0 },
})

export const every = (everyMs: number, fault: (atMs: number) => Fault): readonly Fault[] =>
  Array.from({ length: Math.floor(durationMs / everyMs) - 1 }, (_, i) => fault((i + 1) * everyMs))

/** Attacks each newly elected leader. */
export const attackNewLeaders = (attack: Attack, everyMs = 500, afterMs = 0): readonly Fault[] =>
  every(everyMs, (atMs) => ({ kind: 'attackAfterEvent', atMs, afterMs, attack, forMs: 400 }))

/** Attacks the leader of the first partition. */
export const attackLeaders = (attack: Attack, everyMs = 600, forMs = 400): readonly Fault[] =>
  every(everyMs, (atMs) => ({ kind: 'attackLeader', atMs, partition: 0, attack, forMs }))

/** Isolates one of three brokers. */
export const isolate = (node: number, atMs: number, forMs: number): Fault => {
  const others = [1, 2, 3].filter((other) => other !== node)
  return { kind: 'cut', atMs, links: linksBetween([node], others), forMs }
}

/**
 * The leader is isolated with what it has appended. Its successor is killed just before the leader is back.
 */
export const successorsDie: readonly Fault[] = [
  ...attackLeaders('isolate', 1000, 500),
  ...every(1000, (atMs) => ({
    kind: 'attackLeader',
    atMs: atMs + 470,
    partition: 0,
    attack: 'kill',
    forMs: 800,
  })),
]

/**
 * All brokers lose their power. The next leader of the first partition is isolated, and its voters lose their power again.
 * An election after a restart takes its epoch from the wall clock's second, so two of them compete for an epoch only
 * within one second. Each follows its power loss by almost 500 ms, which puts the first at the start of a second.
 */
export const votersCrash = (plan: Plan): Plan => {
  const faults = [600, 2600, 4600].flatMap((atMs): Fault[] => [
    { kind: 'losePowerOfAll', atMs, downMs: 5 },
    {
      kind: 'attackAfterEvent',
      atMs: atMs + 1,
      afterMs: 0,
      attack: 'isolateAndCrashVoters',
      forMs: 1000,
      partition: 0,
    },
  ])
  return { ...threeBrokers(...faults)(plan), durationMs: 6000 }
}

export const powerFailures = every(600, (atMs) => ({ kind: 'losePowerOfAll', atMs, downMs: 20 }))

/** Machines write an image every few changes, and brokers are down while the log below it is trimmed. */
export const frequentImages = (plan: Plan): Plan => {
  const kills = every(700, (atMs) => ({ kind: 'kill', atMs, node: ((atMs / 700) % 3) + 1, downMs: 600 }))
  return withSettings(threeBrokers(...kills)(plan), { imageChangesMax: 5 })
}

/** Adds writers of a compacted topic whose logs are cleaned all the time, and removes most other clients. */
export const compacting =
  (scenario: (plan: Plan) => Plan, changes: Partial<CompactionPlan> = {}) =>
  (plan: Plan): Plan => {
    const changed = scenario(plan)
    const topic = { segmentBytes: 1024, deleteRetentionMs: 86_400_000, replicas: changed.brokers.length }
    const compaction = { writers: 2, transactionalWriters: 0, ...topic, ...changes }
    return {
      ...changed,
      clients: { ...changed.clients, producers: 0, rawProducers: 1, readers: 1 },
      compaction,
    }
  }

/**
 * The brokers are offline in turn, for much longer than tombstones and transaction markers are retained. Their
 * disks are fast, so that the cleaner gets through several rounds meanwhile.
 */
const returningReplicas = (writers: Pick<CompactionPlan, 'writers' | 'transactionalWriters'>) => {
  const outages = [3, 2, 1].map(
    (node, i): Fault => ({ kind: 'stop', atMs: 900 + 900 * i, node, downMs: 700 }),
  )
  const cluster = (plan: Plan): Plan => ({
    ...withSettings(threeBrokers(...outages)(plan), { appendBytesMax: 1_048_576, appendsInFlightMax: 64 }),
    syncMaxMs: 1,
  })
  return compacting(cluster, { deleteRetentionMs: 20, ...writers })
}

export const missedTombstones = returningReplicas({ writers: 1, transactionalWriters: 0 })
export const missedMarkers = returningReplicas({ writers: 0, transactionalWriters: 5 })

/**
 * Broker 2 loses files of all its replicas, of which broker 3 has missed the last records, and returns while broker
 * 1 is down.
 */
export const lostFiles = (files: RemovedFiles) =>
  threeBrokers(
    { kind: 'kill', atMs: 1000, node: 3, downMs: 700 },
    { kind: 'removeFiles', atMs: 1500, node: 2, shutdown: 'kill', of: 'allReplicas', files, downMs: 200 },
    { kind: 'kill', atMs: 1500, node: 1, downMs: 1200 },
  )
