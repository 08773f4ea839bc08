/**
 * The faults of a run, as data. They are drawn before the run begins, so that a failing run can be written
 * down, read, and reduced. The injector carries them out.
 */
import type { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import type { StoreFaults } from '../../src/testkit/world/sim-object-store.ts'
import type { RemovedFiles } from './file-removal.ts'

/** The path from one broker to another, in this direction only. */
export type Link = readonly [from: number, to: number]

export type Shutdown = 'kill' | 'losePower' | 'stop'

/** An index into the partitions of the planned topics, or the name of another topic for its first partition. */
export type PartitionRef = number | string

export type Fault = { readonly atMs: number } & (
  | { readonly kind: Shutdown; readonly node: number; readonly downMs: number }
  /** All brokers lose their power at the same time. */
  | { readonly kind: 'losePowerOfAll'; readonly downMs: number }
  /** The broker loses its power at the `operations`-th change of its disk from now on. */
  | {
      readonly kind: 'losePowerAt'
      readonly node: number
      readonly operations: number
      readonly downMs: number
    }
  /**
   * The next sync of a file fails, and after `restartMs` the machine restarts. A restart of the process would
   * not do: the kernel still shows the pages that it could not write, and will never write them.
   */
  | { readonly kind: 'failSync'; readonly node: number; readonly restartMs: number }
  /** Other programs fill the disk for a while, until `leftBytes` are free; by default no file can grow. */
  | { readonly kind: 'fillDisk'; readonly node: number; readonly forMs: number; readonly leftBytes?: number }
  /** Sockets take all descriptors of the process but so many. */
  | { readonly kind: 'takeDescriptors'; readonly node: number; readonly forMs: number; readonly left: number }
  | { readonly kind: 'slowDisk'; readonly node: number; readonly forMs: number; readonly syncMaxMs: number }
  /** See `Machine.hangDisk`. */
  | {
      readonly kind: 'hangDisk'
      readonly node: number
      readonly forMs: number
      readonly blockingShare: number
    }
  /** Synchronous calls of all brokers miss their deadline, once for each call stack. */
  | { readonly kind: 'lateCalls'; readonly forMs: number }
  /** The process is paused: a long pause stands for SIGSTOP, a short one for a stalled event loop. */
  | { readonly kind: 'pause'; readonly node: number; readonly forMs: number }
  | { readonly kind: 'jumpClock'; readonly node: number; readonly byMs: number }
  /** Each connection breaks with this probability. */
  | { readonly kind: 'resetConnections'; readonly probability: number }
  /** These links are cut for `forMs`, or until this broker leads that quorum. */
  | {
      readonly kind: 'cut'
      readonly links: readonly Link[]
      readonly forMs: number
      readonly until?: { readonly node: number; readonly name: string }
    }
  /**
   * Links are cut one after the other and healed in another order. @source FoundationDB's swizzle-clogging
   */
  | {
      readonly kind: 'swizzleClog'
      readonly links: readonly Link[]
      readonly healed: readonly Link[]
      readonly everyMs: number
    }
  /**
   * Attacks the broker to which the event happens next, in a quorum of several voters, or in that of this
   * partition.
   */
  | {
      readonly kind: 'attackAfterEvent'
      /** 'leaderElected' by default. */
      readonly event?: QuorumEventType
      readonly afterMs: number
      readonly attack: Attack
      readonly forMs: number
      readonly partition?: number
    }
  /** Attacks the leader of this partition now. */
  | {
      readonly kind: 'attackLeader'
      readonly partition: PartitionRef
      readonly attack: Attack
      readonly forMs: number
    }
  /**
   * The broker loses its disk for good, and starts after `forMs` with an empty one, or with a copy from before its last
   * start. It loses its power again at these changes of the new disk. See disk-replacement.ts.
   */
  | {
      readonly kind: 'wipeDisk'
      readonly node: number
      readonly forMs: number
      readonly disk?: 'empty' | 'olderCopy'
      readonly crashes?: readonly number[]
    }
  /**
   * The broker is shut down and loses files for good: of one random replica, of all, of the cluster's log, or one
   * file beside the partitions. Only replicas with two other voters are hit, and only one broker in a run. If it
   * refuses to start, it gets the files back.
   */
  | {
      readonly kind: 'removeFiles'
      readonly node: number
      readonly shutdown: Shutdown
      readonly of: 'oneReplica' | 'allReplicas' | 'clusterLog' | 'dataDirectory'
      readonly files: RemovedFiles
      readonly downMs: number
    }
  /** The broker restarts with this release. */
  | {
      readonly kind: 'install'
      readonly node: number
      readonly release: 'previous' | 'newest'
      readonly shutdown: Shutdown
    }
  | { readonly kind: 'finalizeLevel' }
  | { readonly kind: 'reassign'; readonly partition: PartitionRef; readonly replicas: readonly number[] }
  | { readonly kind: 'cancelReassignment'; readonly partition: PartitionRef }
  /**
   * One of the brokers that hold the partition, counted round by `holder`, gets another disk or loses these files of its
   * replica, even if the partition cannot do without it.
   */
  | {
      readonly kind: 'loseReplica'
      readonly partition: PartitionRef
      readonly holder: number
      readonly what: 'empty' | 'olderCopy' | RemovedFiles
      readonly downMs: number
    }
  /** The preferred leader of the partition is elected. */
  | { readonly kind: 'transferLeadership'; readonly partition: PartitionRef }
  /** The object store behaves like this for these brokers. */
  | {
      readonly kind: 'disturbStore'
      readonly brokers: readonly number[]
      readonly faults: Partial<StoreFaults>
      readonly forMs: number
    }
  /** The topic stops uploading, or also deletes what it has uploaded, and is tiered again after `forMs`. */
  | {
      readonly kind: 'switchTiering'
      readonly topic: string
      readonly to: 'off' | 'read-only'
      readonly forMs: number
    }
)

/**
 * A broker was elected, has become a candidate in a new epoch, or has appended a change of voters as the
 * leader.
 */
export type QuorumEventType = 'leaderElected' | 'electionStarted' | 'reconfigurationStarted'

/** What happens to one broker of a quorum, or because of it; see attack.ts. */
export type Attack =
  | 'kill'
  | 'losePower'
  | 'pause'
  | 'isolate'
  | 'isolateAndCrashVoters'
  | 'isolateWithSlowDisk'
  | 'isolatePredecessor'
  | 'isolateNewVoters'
  | 'delayReplies'

export interface FaultOptions {
  readonly brokers: readonly number[]
  /** How many partitions there are. */
  readonly partitions: number
  readonly durationMs: number
  readonly random: SeededRandom
}

type Generator = (atMs: number) => Fault

/** Draws the faults of a run. Each run has only some kinds of them. */
export function faultsOf(options: FaultOptions): Fault[] {
  const { random, durationMs } = options
  const generators = generatorsOf(options)
  const everyMs = 150 + random.below(900)
  const faults: Fault[] = []
  for (let atMs = 500; generators.length > 0 && atMs < durationMs; atMs += 1 + random.below(2 * everyMs)) {
    // A cluster without any quiet time makes no progress, and shows nothing.
    if (random.chance(0.1)) atMs += 1000
    const generate = generators[random.below(generators.length)]
    if (generate !== undefined) faults.push(generate(atMs))
  }
  return [...withoutSlowClocks(faults), ...shortagesOf(options)]
}

/** A quarter of the runs each have a disk that others fill slowly, and too few descriptors. */
function shortagesOf({ brokers, random, durationMs }: FaultOptions): Fault[] {
  const own = random.fork('shortages')
  const at = () => ({
    atMs: 500 + own.below(durationMs),
    node: brokers[own.below(brokers.length)] as number,
    forMs: 200 + own.below(2000),
  })
  return [
    ...(own.chance(0.25) ? [{ kind: 'fillDisk', ...at(), leftBytes: own.below(200_000) } as const] : []),
    ...(own.chance(0.25) ? [{ kind: 'takeDescriptors', ...at(), left: own.below(3) } as const] : []),
  ]
}

function generatorsOf({ brokers, partitions, random }: FaultOptions): Generator[] {
  const downMs = (): number => 20 + random.below(400)
  const node = (): number => brokers[random.below(brokers.length)] as number
  const generators: Generator[] = []
  const maybe = (probability: number, generate: Generator): void => {
    if (random.chance(probability)) generators.push(generate)
  }
  maybe(0.5, (atMs) => ({ kind: 'kill', atMs, node: node(), downMs: downMs() }))
  maybe(0.5, (atMs) => ({ kind: 'losePower', atMs, node: node(), downMs: downMs() }))
  maybe(0.2, (atMs) => ({ kind: 'losePowerOfAll', atMs, downMs: downMs() }))
  maybe(0.5, (atMs) => {
    const at = { atMs, node: node() }
    return { kind: 'losePowerAt', ...at, operations: 1 + random.below(40), downMs: downMs() }
  })
  maybe(0.3, (atMs) => ({ kind: 'stop', atMs, node: node(), downMs: downMs() }))
  maybe(0.2, (atMs) => ({ kind: 'failSync', atMs, node: node(), restartMs: downMs() }))
  maybe(0.15, (atMs) => ({ kind: 'fillDisk', atMs, node: node(), forMs: downMs() }))
  maybe(0.3, (atMs) => {
    const syncMaxMs = 50 + random.below(1000)
    return { kind: 'slowDisk', atMs, node: node(), forMs: 4 * downMs(), syncMaxMs }
  })
  maybe(0.2, (atMs) => ({ kind: 'jumpClock', atMs, node: node(), byMs: clockStepMs(random) }))
  maybe(0.3, (atMs) => ({ kind: 'resetConnections', atMs, probability: random.float() }))
  maybe(0.3, (atMs) => ({ kind: 'pause', atMs, node: node(), forMs: pauseMs(random) }))
  if (brokers.length < 2) return generators
  maybe(0.5, (atMs) => ({ kind: 'cut', atMs, links: networkPartition(brokers, random), forMs: 3 * downMs() }))
  maybe(0.2, (atMs) => swizzleClog(atMs, brokers, random))
  maybe(0.5, (atMs) => {
    // An exponential distribution: most attacks follow soon after the election.
    const afterMs = Math.round(-Math.log(1 - random.float()) * 60)
    const attack = attacks[random.below(attacks.length)] as Attack
    const isImmediate = attack === 'isolateAndCrashVoters'
    return { kind: 'attackAfterEvent', atMs, afterMs: isImmediate ? 0 : afterMs, attack, forMs: 2 * downMs() }
  })
  maybe(0.3, (atMs) => {
    const [event, attack] = eventAttacks[random.below(eventAttacks.length)] as (typeof eventAttacks)[number]
    const afterMs = random.below(2) * random.below(10)
    return { kind: 'attackAfterEvent', atMs, afterMs, event, attack, forMs: 2 * downMs() }
  })
  maybe(0.1, (atMs) => ({ kind: 'wipeDisk', atMs, node: node(), forMs: 4 * downMs() }))
  maybe(0.3, (atMs) => ({ kind: 'transferLeadership', atMs, partition: random.below(partitions) }))
  maybe(0.3, (atMs) => {
    const replicas = shuffled(brokers, random).slice(0, 1 + random.below(brokers.length))
    return { kind: 'reassign', atMs, partition: random.below(partitions), replicas }
  })
  return generators
}

/** On a new leader. */
const attacks: readonly Attack[] = [
  'kill',
  'losePower',
  'pause',
  'isolate',
  'isolateAndCrashVoters',
  'isolateWithSlowDisk',
  'delayReplies',
]
/** Within milliseconds after an event. */
const eventAttacks: readonly (readonly [QuorumEventType, Attack])[] = [
  ['electionStarted', 'isolatePredecessor'],
  ['electionStarted', 'isolate'],
  ['electionStarted', 'losePower'],
  ['leaderElected', 'isolatePredecessor'],
  ['reconfigurationStarted', 'isolateNewVoters'],
  ['reconfigurationStarted', 'isolate'],
  ['reconfigurationStarted', 'kill'],
]

/** Half of the pauses are short, as those of a stalled event loop are. */
const pauseMs = (random: SeededRandom): number => (random.chance(0.5) ? 30 : 300) + random.below(300)

/**
 * Returns the links that a network partition cuts. It cuts random links, isolates one broker, or makes two
 * sides, with or without a broker that reaches both. Some partitions cut one direction only.
 */
function networkPartition(brokers: readonly number[], random: SeededRandom): Link[] {
  const order = shuffled(brokers, random)
  const style = random.below(4)
  const isOneWay = random.chance(0.3)
  if (style === 0) return linksOf(brokers).filter(() => random.chance(0.3))
  const size = style === 1 ? 1 : 1 + random.below(brokers.length - 1)
  const bridge = style === 3 ? order.at(-1) : undefined
  const [near, far] = [order.slice(0, size), order.slice(size).filter((broker) => broker !== bridge)]
  return near.flatMap(
    (from) =>
    far.flatMap((to): Link[] => (isOneWay ? [[from, to]] : [[from, to], [to, from]])), // biome-ignore format: pairs
  )
}

function swizzleClog(atMs: number, brokers: readonly number[], random: SeededRandom): Fault {
  const links = shuffled(linksOf(brokers), random).slice(0, 2 + random.below(brokers.length * 2))
  return { kind: 'swizzleClog', atMs, links, healed: shuffled(links, random), everyMs: 10 + random.below(80) }
}

export function linksOf(brokers: readonly number[]): Link[] {
  return brokers.flatMap((from) => brokers.filter((to) => to !== from).map((to): Link => [from, to]))
}

export function shuffled<T>(items: readonly T[], random: SeededRandom): T[] {
  const left = [...items]
  const order: T[] = []
  while (left.length > 0) order.push(...left.splice(random.below(left.length), 1))
  return order
}

const hourMs = 3_600_000

/** Drops the jumps that would set a clock back by an hour in total: its broker would reject the timestamps of all clients. */
function withoutSlowClocks(faults: readonly Fault[]): Fault[] {
  const behindMs = new Map<number, number>()
  return faults.filter((fault) => {
    if (fault.kind !== 'jumpClock' || fault.byMs >= 0) return true
    const totalMs = (behindMs.get(fault.node) ?? 0) - fault.byMs
    if (totalMs < hourMs) behindMs.set(fault.node, totalMs)
    return totalMs < hourMs
  })
}

/** Up to an hour back, or up to two days forward. */
function clockStepMs(random: SeededRandom): number {
  const stepMs = random.below(2 * hourMs) - hourMs
  return stepMs < 0 ? stepMs : 48 * stepMs
}

/** The most by which the wall clocks of two brokers, or of one at two times, can be apart. */
export function clockSkewMs({ faults }: { readonly faults: readonly Fault[] }): number {
  return faults.reduce((sum, one) => sum + (one.kind === 'jumpClock' ? Math.abs(one.byMs) : 0), 0)
}
