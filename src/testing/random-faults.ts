/**
 * Injects random faults through the cluster's own API. Faults of brokers, of each API and of groups overlap, but there
 * is one of each sort at a time, and a calm period after each, in which an application can make progress.
 */
import type { Admin } from '../../client/client.ts'
import { Refused } from '../base/errors.ts'
import type { Cluster } from '../embedded/cluster.ts'
import type { Fault } from '../embedded/faults/fault.ts'
import type { FailOptions } from '../embedded/faults/faults.ts'
import { Pauses } from '../io/waiting.ts'
import type { Clock } from '../io/world.ts'
import { pick, type SeededRandom } from '../sim/seeded-random.ts'
import type { FiredFault } from './outcome.ts'

const brokerKinds = ['kill', 'restart', 'isolateBroker', 'fillDisk'] as const
const requestKinds = [
  'failRequests',
  'dropResponses',
  'disconnect',
  'delayRequests',
  'delayResponses',
] as const
export const faultKinds = [...brokerKinds, ...requestKinds, 'forceRebalance'] as const
export type FaultKind = (typeof faultKinds)[number]

/** The requests that faults select, with errors that a healthy cluster returns now and then. */
const transientErrors = {
  Produce: ['NOT_LEADER_OR_FOLLOWER', 'NOT_ENOUGH_REPLICAS', 'REQUEST_TIMED_OUT'],
  Fetch: ['NOT_LEADER_OR_FOLLOWER'],
  OffsetCommit: ['NOT_COORDINATOR', 'COORDINATOR_LOAD_IN_PROGRESS'],
  Heartbeat: ['NOT_COORDINATOR'],
  EndTxn: ['NOT_COORDINATOR', 'COORDINATOR_NOT_AVAILABLE'],
} as const satisfies Partial<Record<FailOptions['api'], readonly FailOptions['error'][]>>
type Api = keyof typeof transientErrors
const apis = Object.keys(transientErrors) as Api[]

/** Longer than a client's request timeout, 30 s, and a session, 45 s. */
const faultMsMax = 60_000
const pollMs = 20

export interface RandomFaultsOptions {
  readonly cluster: Cluster
  /** Finds the groups. */
  readonly admin: Admin
  readonly clock: Clock
  readonly random: SeededRandom
  readonly kinds: readonly FaultKind[]
}

type Injected = Omit<FiredFault, 'fired'> & { readonly fault: Pick<Fault, 'fired'> }

export class RandomFaults {
  readonly #options: RandomFaultsOptions
  readonly #pauses: Pauses
  readonly #startMs: number
  readonly #injected: Injected[] = []
  #isStopped = false
  /** Rejects when a broker does not start again. */
  readonly ended: Promise<unknown>

  constructor(options: RandomFaultsOptions) {
    this.#options = options
    this.#pauses = new Pauses(options.clock)
    this.#startMs = options.clock.monotonic()
    // With a stream for each sort, a seed keeps most of its faults when the application's timing changes.
    const stream = (name: string): SeededRandom => options.random.fork(name)
    this.ended = Promise.all([
      this.#repeat(stream('brokers'), brokerKinds, 5000, (random, kind) => this.#hitBroker(random, kind)),
      this.#repeat(stream('groups'), ['forceRebalance'], 20_000, (random) => this.#hitGroup(random)),
      ...apis.map((api) =>
        this.#repeat(stream(api), requestKinds, 20_000, (random, kind) =>
          this.#hitRequests(random, kind, api),
        ),
      ),
    ])
  }

  get fired(): FiredFault[] {
    return this.#injected
      .map(({ fault, ...injected }) => ({ ...injected, fired: fault.fired }))
      .filter(({ fired }) => fired > 0)
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#pauses.close()
    await this.ended
  }

  async #repeat<Kind extends FaultKind>(
    random: SeededRandom,
    sort: readonly Kind[],
    calmMsMax: number,
    hit: (random: SeededRandom, kind: Kind) => Promise<void>,
  ): Promise<void> {
    const kinds = sort.filter((kind) => this.#options.kinds.includes(kind))
    while (kinds.length > 0) {
      await this.#wait(duration(calmMsMax, random))
      if (this.#isStopped) return
      await hit(random, pick(kinds, random))
    }
  }

  async #hitBroker(random: SeededRandom, kind: (typeof brokerKinds)[number]): Promise<void> {
    const { brokers, faults } = this.#options.cluster
    // The scenario has ended a broker itself, and a second fault could take the majority.
    if (brokers.some(({ isRunning }) => !isRunning)) return
    const target = pick(brokers, random)
    const broker = target.nodeId
    const forMs = duration(faultMsMax, random)
    if (kind === 'isolateBroker' || kind === 'fillDisk') {
      const fault = this.#note(kind, { broker, forMs }, faults[kind]({ broker }))
      await this.#wait(forMs)
      fault.undo()
    } else {
      this.#note(kind, { broker, forMs }, { fired: 1 })
      await (kind === 'kill' ? target.kill() : target.stop())
      await this.#wait(forMs)
      await target.restart({ timeoutMs: Infinity }).catch((error: Error) => {
        const isEndedByScenario =
          error.cause instanceof Refused && error.cause.code === 'BROKER_NOT_AVAILABLE'
        if (!isEndedByScenario) throw error
      })
    }
    await this.#wait(forMs)
  }

  async #hitRequests(random: SeededRandom, kind: (typeof requestKinds)[number], api: Api): Promise<void> {
    const { cluster } = this.#options
    const match = { api, times: 1 + random.below(3) }
    let fault: Fault
    let ms = 0
    if (kind === 'failRequests') {
      const options = { ...match, error: pick(transientErrors[api], random) }
      fault = this.#note(kind, options, cluster.faults[kind](options))
    } else if (kind === 'delayRequests' || kind === 'delayResponses') {
      ms = duration(faultMsMax, random)
      fault = this.#note(kind, { ...match, ms }, cluster.faults[kind]({ ...match, ms }))
    } else fault = this.#note(kind, match, cluster.faults[kind](match))
    while (fault.isActive && !this.#isStopped) await this.#wait(pollMs)
    // Undoing the fault would cut its delays short.
    await this.#wait(ms)
    fault.undo()
    await this.#wait(ms)
  }

  async #hitGroup(random: SeededRandom): Promise<void> {
    const { cluster, admin } = this.#options
    // The other faults may keep the brokers from responding.
    const listing = admin.listGroups().catch(() => [])
    const groups = (await Promise.race([listing, this.#wait(1000)])) ?? []
    if (groups.length === 0 || this.#isStopped) return
    const options = { group: pick(groups, random).groupId, evict: random.chance(0.5) }
    const fault = this.#note('forceRebalance', options, cluster.faults.forceRebalance(options))
    // Members learn of a rebalance from their next heartbeat, and then need time to work.
    await this.#wait(5000)
    fault.undo()
  }

  #note<F extends Injected['fault']>(kind: FaultKind, options: FiredFault['options'], fault: F): F {
    const { times: _, ...shown } = options
    this.#injected.push({
      kind,
      atMs: this.#options.clock.monotonic() - this.#startMs,
      options: shown,
      fault,
    })
    return fault
  }

  async #wait(ms: number): Promise<undefined> {
    if (!this.#isStopped) await this.#pauses.wait(ms)
  }
}

/** Log-uniform, so that scenarios of milliseconds and of minutes both meet faults. */
function duration(maxMs: number, random: SeededRandom): number {
  return Math.round(maxMs ** random.float())
}
