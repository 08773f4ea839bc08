/**
 * Bugs that matter only after three or four events within milliseconds. Their scenarios attack a broker right
 * after an event in its quorum.
 */
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'
import {
  attackLeaders,
  clusterWith,
  every,
  isolate,
  onePartition,
  threeBrokers,
  withElectionTimeout,
  withSettings,
} from './scenarios.ts'

/**
 * Figure 8 of the Raft paper: a leader is isolated with entries that it has appended, and so is its
 * successor, before anybody has the first entry of the new epoch. Then the first leader is elected again and
 * replicates its old entries, one batch at a time.
 */
const figure8 = (plan: Plan): Plan => {
  const again = every(1100, (atMs) => ({
    kind: 'attackAfterEvent',
    atMs,
    afterMs: 0,
    attack: 'isolate',
    forMs: 700,
    partition: 0,
  }))
  const cluster = threeBrokers(...attackLeaders('isolate', 1100, 420), ...again)(plan)
  return onePartition(
    withSettings(cluster, {
      appendBytesMax: 1,
      appendsInFlightMax: 64,
      peerIdleTimeoutMs: 5000,
    }),
  )
}

/**
 * Leadership is transferred, and the old leader does not hear of its successor. The disks are slow enough for
 * that. Producers wait at the old leader until their requests time out, so it has to stay in office for longer.
 */
const staleLeaders = (plan: Plan): Plan => {
  const turns = [[1, 2, 3], [2, 3, 1], [3, 1, 2]] // biome-ignore format: one row
  const faulty = threeBrokers(
    ...every(800, (atMs) => ({
      kind: 'reassign',
      atMs,
      partition: 0,
      replicas: turns[(atMs / 800) % 3] ?? [],
    })),
    ...every(800, (atMs) => ({ kind: 'transferLeadership', atMs: atMs + 100, partition: 0 })),
    ...every(800, (atMs) => ({ kind: 'attackAfterEvent', atMs, afterMs: 0, event: 'electionStarted', attack: 'isolatePredecessor', forMs: 1500, partition: 0 })), // biome-ignore format: one row
  )(plan)
  const clients = { ...onePartition(faulty).clients, rawProducers: 4, offsetListers: 5, offsetCommitters: 2 }
  return { ...withElectionTimeout(onePartition(faulty), 1600), clients, syncMaxMs: 40 }
}

/**
 * A partition is reassigned between brokers of which one stays. Each change of voters is followed by an
 * attack.
 */
const reassignedAndAttacked = clusterWith(5, [
  ...every(500, (atMs) => ({ kind: 'reassign', atMs, partition: 0, replicas: (atMs / 500) % 2 === 0 ? [1, 2, 3] : [1, 4, 5] })), // biome-ignore format: one row
  ...every(500, (atMs) => ({ kind: 'attackAfterEvent', atMs, afterMs: 0, event: 'reconfigurationStarted', attack: 'isolate', forMs: 400, partition: 0 })), // biome-ignore format: one row
])

export const multiStepBugs: readonly Bug[] = [
  {
    name: 'a sync that began before a truncation counts',
    caughtBy: /\d+ durable and \d+ written|count as durable/,
    seed: 2,
    scenario: (plan) => onePartition(threeBrokers(...attackLeaders('isolateWithSlowDisk', 700, 350))(plan)),
    edits: [
      edit('raft/log-state', 'truncations !== this.#truncations ||', ''),
      edit('raft/log-state', 'assert(position <= this.#end', 'assert(true'),
      edit('replica/raft-driver', 'assert(isWritten', 'assert(true'),
      // The log has the same check, so both are removed.
      edit('log/durability', 'if (end.position < this.#syncEnd.position)', 'if (false)'),
      edit('log/positions', 'assertOrder(): void {', 'assertOrder(): void { return;'),
      edit(
        'log/positions',
        'return Math.max(',
        'return this.flushed === this.readable ? this.flushed : Math.max(',
      ),
    ],
  },
  {
    name: 'entries of earlier epochs are committed by counting replicas',
    caughtBy: /which lacks it, can still be elected/,
    seed: 3,
    scenario: figure8,
    edits: [edit('raft/leader', 'if (position > this.#epochStart)', 'if (true)')],
  },
  {
    name: 'a leader answers reads without confirming its leadership',
    caughtBy: /^stale-hw /,
    seed: 0,
    scenario: staleLeaders,
    edits: [edit('raft/heartbeats', 'if (this.#reached(Infinity, ({ repliedMs }) => repliedMs) < sentMs)', 'if (false)')], // biome-ignore format: one edit
  },
  {
    name: 'truncated voters stay in force',
    caughtBy: /uses the voters/,
    seed: 5,
    scenario: reassignedAndAttacked,
    edits: [edit('raft/membership', 'while (this.current.position >= position)', 'while (false)')],
  },
  {
    name: 'a coordinator answers before its decision is committed',
    caughtBy: /^commit-regress /,
    seed: 1,
    scenario: (plan) => {
      const cluster = threeBrokers(...every(500, (atMs) => isolate(((atMs / 500) % 3) + 1, atMs, 350)))(plan)
      return { ...cluster, clients: { ...cluster.clients, offsetCommitters: 5 } }
    },
    edits: [
      edit(
        'executor/executor',
        'batch.bytes === 0 && this.#proposedEnd <= this.#replica.replicatedEnd',
        'true',
      ),
    ],
  },
  {
    name: 'a broker accepts the metadata of an earlier leader',
    caughtBy: /speaks of leader epoch/,
    seed: 0,
    scenario: (plan) => {
      const cluster = clusterWith(5, attackLeaders('isolate', 700, 450))(plan)
      const topics = cluster.topics.map((topic) => ({ ...topic, partitions: 1, replicas: 3 }))
      const clients = { ...cluster.clients, metadataReaders: 4 }
      return withSettings({ ...cluster, topics, clients }, { peerIdleTimeoutMs: 5000 })
    },
    edits: [edit('broker/cluster/leaders', 'leader.epoch < (partitions[index]?.epoch ?? -1)', 'false')],
  },
]
