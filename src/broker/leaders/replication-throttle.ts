/**
 * The throttles of reassignments, as `kafka-reassign-partitions --throttle` sets them. The topic's
 * `leader.replication.throttled.replicas` and `follower.replication.throttled.replicas` list PARTITION:BROKER, or '*'
 * for all, and the rates are settings of brokers: for all that a leader sends to throttled replicas, and for what a
 * follower receives. Leaders push here, so those that move partitions to a follower divide its rate equally.
 * The balancer's moves have one rate for both sides, lograft.balancer.bytes.per.second, and need no lists.
 * @source KIP-73
 */
import { unlimited } from '../../config/row.ts'
import type { Settings } from '../../config/settings.ts'
import type { Clock } from '../../io/world.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import type { FollowerThrottle } from '../../replica/member-host.ts'
import type { Leaders } from '../cluster/leaders.ts'

export interface ReplicationThrottleOptions {
  readonly nodeId: number
  readonly clock: Pick<Clock, 'monotonic'>
  readonly settings: Settings
  readonly image: Readonly<ClusterState>
  readonly leaders: Pick<Leaders, 'leaderOf'>
}

/** Caps a delay, so that a changed rate takes effect soon. */
const delayMsMax = 1000
/** A throttled read covers this much time at the rate. It also caps the credit that makes up for late timers. */
const sliceMs = 100
/** The leaders that send to a follower are cached for this long, because counting them visits every reassignment. */
const sendersMaxAgeMs = 250

/** The bytes that were sent ahead of the rate. */
class Debt {
  #bytes = 0
  #atMs = 0

  add(bytes: number): void {
    this.#bytes += bytes
  }

  /** Returns the time until the debt is paid, in ms. */
  payMs(bytesPerSecond: number, nowMs: number): number {
    const bytesPerMs = bytesPerSecond / 1000
    this.#bytes = Math.max(-sliceMs * bytesPerMs, this.#bytes - (nowMs - this.#atMs) * bytesPerMs)
    this.#atMs = nowMs
    return this.#bytes <= 0 ? 0 : this.#bytes / bytesPerMs
  }
}

/** The debts against this leader's rate, and against each follower's. */
class Debts {
  readonly sent = new Debt()
  readonly #received = new Map<number, Debt>()

  receivedBy(follower: number): Debt {
    const debt = this.#received.get(follower) ?? new Debt()
    this.#received.set(follower, debt)
    return debt
  }
}

type Throttle = readonly [debt: Debt, bytesPerSecond: number]
const none: readonly Throttle[] = []

export class ReplicationThrottle implements FollowerThrottle {
  readonly #options: ReplicationThrottleOptions
  readonly #listed = new Debts()
  readonly #balanced = new Debts()
  /** By follower: the leaders of the partitions that are being moved to it. */
  #senders = { atMs: -Infinity, of: new Map<number, Set<number>>() }

  constructor(options: ReplicationThrottleOptions) {
    this.#options = options
  }

  appliesTo(replica: string, follower: number): boolean {
    return this.#debtsOf(replica, follower).length > 0
  }

  delayMs(replica: string, follower: number): number {
    const nowMs = this.#options.clock.monotonic()
    const delays = this.#debtsOf(replica, follower).map(([debt, rate]) => debt.payMs(rate, nowMs))
    return Math.min(Math.max(0, ...delays), delayMsMax)
  }

  readBytesMax(replica: string, follower: number): number {
    const rate = Math.min(...this.#debtsOf(replica, follower).map(([, bytesPerSecond]) => bytesPerSecond))
    return Math.max(1, Math.floor((rate * sliceMs) / 1000))
  }

  sent(replica: string, follower: number, bytes: number): void {
    for (const [debt] of this.#debtsOf(replica, follower)) debt.add(bytes)
  }

  /** Returns the throttles that apply to this follower. */
  #debtsOf(replica: string, follower: number): readonly Throttle[] {
    const { image, settings } = this.#options
    const mayBeListed =
      image.brokerConfigs.size > 0 || settings.get('leader.replication.throttled.rate') < unlimited
    const listed = mayBeListed ? this.#listedThrottles(replica, follower) : none
    if (image.topics.reassigning.size === 0) return listed
    return [...listed, ...this.#balancerThrottles(replica, follower)]
  }

  #balancerThrottles(replica: string, follower: number): Throttle[] {
    const { image, settings } = this.#options
    const at = replica.lastIndexOf('-')
    const move = image.topics.byId(replica.slice(0, at))?.reassignments.get(Number(replica.slice(at + 1)))
    if (move?.reason === undefined || move.from.includes(follower)) return []
    const rate = settings.get('lograft.balancer.bytes.per.second')
    return [
      [this.#balanced.sent, rate],
      [this.#balanced.receivedBy(follower), rate / this.#senderCount(follower)],
    ]
  }

  #listedThrottles(replica: string, follower: number): readonly Throttle[] {
    const { image, nodeId, settings } = this.#options
    const leaderRate = settings.get('leader.replication.throttled.rate')
    const followerRate = this.#followerRate(follower)
    if (leaderRate >= unlimited && followerRate >= unlimited) return none
    const at = replica.lastIndexOf('-')
    const configs = image.topics.byId(replica.slice(0, at))?.configs
    const isListed = (name: string, broker: number): boolean => {
      const listed = configs?.get(name)?.split(',') ?? []
      return listed.some((one) => one.trim() === '*' || one.trim() === `${replica.slice(at + 1)}:${broker}`)
    }
    const debts: Throttle[] = []
    if (leaderRate < unlimited && isListed('leader.replication.throttled.replicas', nodeId))
      debts.push([this.#listed.sent, leaderRate])
    if (followerRate < unlimited && isListed('follower.replication.throttled.replicas', follower))
      debts.push([this.#listed.receivedBy(follower), followerRate / this.#senderCount(follower)])
    return debts
  }

  /** The number of leaders that share the follower's rate, including this broker. */
  #senderCount(follower: number): number {
    const { clock, image, leaders, nodeId } = this.#options
    const atMs = clock.monotonic()
    if (atMs - this.#senders.atMs >= sendersMaxAgeMs) {
      const of = new Map<number, Set<number>>()
      for (const topic of image.topics.reassigning) {
        for (const [index, { from, to }] of topic.reassignments) {
          const leader = leaders.leaderOf(topic.id, index) ?? nodeId
          for (const id of to)
            if (!from.includes(id)) of.set(id, (of.get(id) ?? new Set([nodeId])).add(leader))
        }
      }
      this.#senders = { atMs, of }
    }
    return this.#senders.of.get(follower)?.size ?? 1
  }

  #followerRate(follower: number): number {
    const { brokerConfigs } = this.#options.image
    const name = 'follower.replication.throttled.rate'
    const value = brokerConfigs.get(String(follower))?.get(name) ?? brokerConfigs.get('')?.get(name)
    return Number(value ?? unlimited)
  }
}
