/**
 * The order and the times of a run's faults. A random schedule depends on the seed alone, never on what happens in the
 * run, so removing one fault moves no other.
 *
 * It merges several lanes, each with a random stream of its own. The faults of a lane follow each other with calm
 * periods in between, in which an application can make progress; those of different lanes overlap.
 */
import type { FailOptions } from '../../embedded/faults/faults.ts'
import { pick, type SeededRandom } from '../../world/seeded-random.ts'
import {
  brokerKinds,
  type CrashOptions,
  type CrashPoint,
  type FaultKind,
  httpKinds,
  requestKinds,
  type ScheduledFault,
} from './scheduled-fault.ts'

/** What a random fault can hit at the moment of its injection. */
export interface Targets {
  readonly groups: readonly string[]
  readonly instances: readonly string[]
  readonly httpHosts: readonly string[]
  /** The internal topics that hold snapshots. */
  readonly snapshotsTopics: readonly string[]
  /** False while the scenario has ended a broker itself, because a second outage could take the majority for good. */
  readonly allowsBrokerFaults: boolean
}

export interface PlannedFault {
  readonly atMs: number
  /** Returns null when there is nothing to hit. */
  aim(targets: Targets): ScheduledFault | null
}

export function fixedSchedule(faults: readonly ScheduledFault[]): Iterable<PlannedFault> {
  return faults.map((fault) => ({ atMs: fault.atMs, aim: () => fault })).sort((a, b) => a.atMs - b.atMs)
}

/** The requests that faults select, with errors that a healthy cluster returns now and then. */
const transientErrors = {
  Produce: ['NOT_LEADER_OR_FOLLOWER', 'NOT_ENOUGH_REPLICAS', 'REQUEST_TIMED_OUT'],
  ConditionalProduce: ['NOT_LEADER_OR_FOLLOWER', 'NOT_ENOUGH_REPLICAS', 'REQUEST_TIMED_OUT'],
  Fetch: ['NOT_LEADER_OR_FOLLOWER'],
  ListOffsets: ['NOT_LEADER_OR_FOLLOWER', 'OFFSET_NOT_AVAILABLE'],
  OffsetCommit: ['NOT_COORDINATOR', 'COORDINATOR_LOAD_IN_PROGRESS'],
  Heartbeat: ['NOT_COORDINATOR'],
  EndTxn: ['NOT_COORDINATOR', 'COORDINATOR_NOT_AVAILABLE'],
} as const satisfies Partial<Record<FailOptions['api'], readonly FailOptions['error'][]>>
type Api = keyof typeof transientErrors
const commonApis = ['Produce', 'Fetch', 'OffsetCommit', 'Heartbeat', 'EndTxn', 'ConditionalProduce'] as const
/** These save, find and read snapshots. They have their own lanes, because other requests far outnumber them. */
const snapshotApis = ['Produce', 'ListOffsets', 'Fetch'] as const

/** Longer than a client's request timeout, 30 s, and a session, 45 s. */
const longMs = 60_000
const shortMs = 10_000
/** Members learn of a rebalance from their next heartbeat, and then need time to work. */
const rebalanceMs = 5000

/** A fault, and the time after its injection at which the lane's next calm period begins. */
type Drawn = Pick<PlannedFault, 'aim'> & { readonly busyMs: number }

interface Lane {
  readonly name: string
  readonly kinds: readonly FaultKind[]
  readonly calmMs: readonly [min: number, max: number]
  draw(kind: FaultKind, atMs: number, random: SeededRandom): Drawn
}

export function* randomSchedule(
  seed: SeededRandom,
  kinds: readonly FaultKind[],
  nodes: number,
): Iterable<PlannedFault> {
  const lanes: Lane[] = [
    { name: 'brokers', kinds: brokerKinds, calmMs: [1, 5000], draw: brokerFault(nodes, longMs) },
    // Together with the first lane it can take the majority, so its outages are rare and short.
    { name: 'more brokers', kinds: brokerKinds, calmMs: [2000, longMs], draw: brokerFault(nodes, shortMs) },
    { name: 'groups', kinds: ['forceRebalance'], calmMs: [1, 20_000], draw: groupFault },
    { name: 'instances', kinds: ['crash'], calmMs: [100, 30_000], draw: crashFault(crashesBefore) },
    { name: 'more instances', kinds: ['crash'], calmMs: [2000, longMs], draw: crashFault(crashesBefore) },
    { name: 'responses', kinds: ['crash'], calmMs: [2000, longMs], draw: crashFault(crashesAfter) },
    { name: 'appends', kinds: ['crash'], calmMs: [2000, longMs], draw: crashFault(crashesAtAppends) },
    ...commonApis.map(
      (api): Lane => ({ name: api, kinds: requestKinds, calmMs: [1, 20_000], draw: requestFault(api) }),
    ),
    { name: 'http', kinds: httpKinds, calmMs: [1, 10_000], draw: httpFault },
    ...snapshotApis.map(
      (api): Lane => ({
        name: `${api} of snapshots`,
        kinds: requestKinds,
        calmMs: [1, 20_000],
        draw: snapshotFault(api),
      }),
    ),
  ]
  const heads = lanes
    .map((lane) => ({ ...lane, kinds: lane.kinds.filter((kind) => kinds.includes(kind)) }))
    .filter((lane) => lane.kinds.length > 0)
    .map((lane) => {
      const random = seed.fork(lane.name)
      return { lane, random, atMs: duration(...lane.calmMs, random) }
    })
  while (heads.length > 0) {
    const head = heads.reduce((first, other) => (other.atMs < first.atMs ? other : first))
    const { lane, random, atMs } = head
    const { aim, busyMs } = lane.draw(pick(lane.kinds, random), atMs, random)
    head.atMs += busyMs + duration(...lane.calmMs, random)
    yield { atMs, aim }
  }
}

function brokerFault(nodes: number, msMax: number): Lane['draw'] {
  return (kind, atMs, random) => {
    const forMs = duration(1, msMax, random)
    const fault = { kind: kind as (typeof brokerKinds)[number], atMs, broker: 1 + random.below(nodes), forMs }
    return { aim: ({ allowsBrokerFaults }) => (allowsBrokerFaults ? fault : null), busyMs: 2 * forMs }
  }
}

function requestFault(api: Api): Lane['draw'] {
  return (drawn, atMs, random) => {
    // A delayed commit can arrive after its own retry and the next commit, and move the offset back. Kafka's protocol
    // gives an application no way to prevent that, and its group would keep a lag although it has processed everything.
    const kind = drawn === 'delayRequests' && api === 'OffsetCommit' ? 'delayResponses' : drawn
    const isDelay = kind === 'delayRequests' || kind === 'delayResponses'
    const ms = isDelay ? duration(1, longMs, random) : 0
    // Undoing the fault cuts its delays short.
    const forMs = duration(500, 5000, random) + ms
    const fault = {
      ...{ kind, atMs, api, times: 1 + random.below(3) },
      ...(kind === 'failRequests' && { error: pick(transientErrors[api], random) }),
      ...(isDelay && { ms }),
      forMs,
    } as ScheduledFault
    return { aim: () => fault, busyMs: forMs + ms }
  }
}

function snapshotFault(api: Api): Lane['draw'] {
  return (kind, atMs, random) => {
    const [choice, drawn] = [random.float(), requestFault(api)(kind, atMs, random)]
    const aim: Drawn['aim'] = (targets) => {
      const { snapshotsTopics } = targets
      const topic = snapshotsTopics[Math.floor(choice * snapshotsTopics.length)]
      return topic === undefined ? null : ({ ...drawn.aim(targets), topic } as ScheduledFault)
    }
    return { aim, busyMs: drawn.busyMs }
  }
}

function httpFault(kind: FaultKind, atMs: number, random: SeededRandom): Drawn {
  const [choice, times] = [random.float(), 1 + random.below(3)]
  const ms = kind === 'delayHttpResponses' ? duration(1, longMs, random) : 0
  const forMs = duration(500, 5000, random) + ms
  const aim: Drawn['aim'] = ({ httpHosts }) => {
    const host = httpHosts[Math.floor(choice * httpHosts.length)]
    if (host === undefined) return null
    return kind === 'delayHttpResponses'
      ? { kind, atMs, host, times, ms, forMs }
      : { kind: 'dropHttpResponses', atMs, host, times, forMs }
  }
  return { aim, busyMs: forMs }
}

function groupFault(_: FaultKind, atMs: number, random: SeededRandom): Drawn {
  const [choice, evict] = [random.float(), random.chance(0.5)]
  const aim: Drawn['aim'] = ({ groups }) => {
    const group = groups[Math.floor(choice * groups.length)]
    return group === undefined ? null : { kind: 'forceRebalance', atMs, group, evict, forMs: rebalanceMs }
  }
  return { aim, busyMs: rebalanceMs }
}

type CrashMoment = Omit<CrashOptions, 'instance'>

/** Most applications commit offsets. */
const weightedPoints: readonly CrashPoint[] = [
  'OffsetCommit',
  'Produce',
  'OffsetCommit',
  'EndTxn',
  'TxnOffsetCommit',
  'ShareAcknowledge',
]
/** A crash at no particular request finds the bugs that have a wide window. */
const crashesBefore: readonly CrashMoment[] = [{}, {}, {}, ...weightedPoints.map((before) => ({ before }))]
/** These find work that an application does only after it has told Kafka that the work is done. */
const crashesAfter: readonly CrashMoment[] = weightedPoints.map((after) => ({ after }))
/** Appends have their own lane, because an event-sourced service sends few of the other requests. */
const crashesAtAppends: readonly CrashMoment[] = [
  { before: 'ConditionalProduce' },
  { after: 'ConditionalProduce' },
]

function crashFault(moments: readonly CrashMoment[]): Lane['draw'] {
  return (_, atMs, random) => {
    const [choice, moment, forMs] = [random.float(), pick(moments, random), duration(1, shortMs, random)]
    const aim: Drawn['aim'] = ({ instances }) => {
      const instance = instances[Math.floor(choice * instances.length)]
      return instance === undefined ? null : { kind: 'crash', atMs, instance, ...moment, forMs }
    }
    return { aim, busyMs: forMs }
  }
}

/** Log-uniform, so that scenarios of milliseconds and of minutes both meet faults. */
function duration(minMs: number, maxMs: number, random: SeededRandom): number {
  return Math.round(minMs * (maxMs / minMs) ** random.float())
}
