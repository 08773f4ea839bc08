/**
 * The replication throttle of a rebalance (KIP-73): two rates for all brokers, and on each topic the replicas that are
 * being copied. Others are not listed, so that a broker that restarts meanwhile catches up at full speed.
 *
 * A killed command leaves the throttle behind, and the next one must tell it from an operator's. So each list ends with
 * a marker, the rates are set after the first list, and they are removed before the last.
 */
import { type Admin, KafkaError } from '../../../../client/client.ts'
import { addedBy, type Move } from '../../../planner/plan.ts'
import { CommandError } from '../errors.ts'

const rates = ['leader.replication.throttled.rate', 'follower.replication.throttled.rate'] as const
const lists = ['leader.replication.throttled.replicas', 'follower.replication.throttled.replicas'] as const
const allBrokers = { type: 'broker', name: '' } as const
/** Marks a list as ours. It names a partition that no topic has, so it throttles nothing. */
const marker = '2147483647:0'
const requestsInFlightMax = 32

export class MoveThrottle {
  readonly #admin: Admin
  readonly #bytesPerSecond: number | undefined
  /** The topics that may have lists of ours, with the lists that they are known to have. */
  readonly #listed = new Map<string, string | null>()
  #hasRates = false
  #wasRemoved = false

  /** @param bytesPerSecond undefined: only removes what an earlier command has left */
  constructor(admin: Admin, bytesPerSecond: number | undefined) {
    this.#admin = admin
    this.#bytesPerSecond = bytesPerSecond
  }

  get wasRemoved(): boolean {
    return this.#wasRemoved
  }

  /** Whether the cluster may have a throttle of this or an earlier rebalance. */
  get #isSet(): boolean {
    return this.#listed.size > 0
  }

  /** Finds a throttle that was left behind. Changes nothing. @throws CommandError when it would replace another */
  async inspect(topics: readonly string[], brokers: readonly number[]): Promise<void> {
    const foreign: string[] = []
    await forTopics(topics, async (name) => {
      const entries = await this.#admin.describeConfigs({ type: 'topic', name }, lists)
      if (entries.some(({ value }) => value?.endsWith(marker))) this.#listed.set(name, null)
      else foreign.push(...entries.flatMap((entry) => (entry.value ? `${entry.name} of topic ${name}` : [])))
    })
    if (this.#bytesPerSecond === undefined) return
    for (const name of ['', ...brokers.map(String)]) {
      for (const entry of await this.#admin.describeConfigs({ type: 'broker', name }, rates)) {
        if (entry.source === 'broker') foreign.push(`${entry.name} of broker ${name}`)
        else if (entry.source === 'brokers' && !this.#isSet) foreign.push(`${entry.name} of all brokers`)
      }
    }
    if (foreign.length === 0) return
    throw new CommandError(
      `the cluster has a replication throttle that --throttle would replace (${foreign[0]}): remove it with ` +
        'kafka-configs, or omit --throttle. Nothing was moved',
    )
  }

  /** Throttles exactly these moves. */
  async cover(moves: readonly Move[]): Promise<void> {
    const copying = Map.groupBy(
      moves.filter((move) => addedBy(move).length > 0),
      ({ topic }) => topic,
    )
    if (this.#bytesPerSecond === undefined || copying.size === 0) return
    await forTopics([...copying.keys()], (topic) => this.#list(topic, copying.get(topic) ?? []))
    if (!this.#hasRates) await this.#setRates(String(this.#bytesPerSecond))
    this.#hasRates = true
    await this.#unlist([...this.#listed.keys()].filter((topic) => !copying.has(topic)))
  }

  async remove(): Promise<void> {
    if (!this.#isSet) return
    await this.#setRates(null)
    await this.#unlist([...this.#listed.keys()])
    this.#wasRemoved = true
  }

  async #list(topic: string, moves: readonly Move[]): Promise<void> {
    const listOf = (brokers: (move: Move) => readonly number[]): string =>
      [...moves.flatMap((move) => brokers(move).map((id) => `${move.partition}:${id}`)), marker].join(',')
    const configs = { [lists[0]]: listOf(({ from }) => from), [lists[1]]: listOf(addedBy) }
    if (this.#listed.get(topic) === JSON.stringify(configs)) return
    this.#listed.set(topic, null)
    await this.#admin.alterConfigs({ type: 'topic', name: topic }, configs)
    this.#listed.set(topic, JSON.stringify(configs))
  }

  async #unlist(topics: readonly string[]): Promise<void> {
    await forTopics(topics, (name) =>
      this.#admin.alterConfigs({ type: 'topic', name }, { [lists[0]]: null, [lists[1]]: null }),
    )
    for (const topic of topics) this.#listed.delete(topic)
  }

  #setRates(rate: string | null): Promise<void> {
    return this.#admin.alterConfigs(allBrokers, { [rates[0]]: rate, [rates[1]]: rate })
  }
}

/** Calls `call` for each topic, ignoring deleted ones. It rejects only when no call is in flight any more. */
async function forTopics(topics: readonly string[], call: (topic: string) => Promise<void>): Promise<void> {
  for (let at = 0; at < topics.length; at += requestsInFlightMax) {
    for (const outcome of await Promise.allSettled(topics.slice(at, at + requestsInFlightMax).map(call))) {
      const error: unknown = outcome.status === 'rejected' ? outcome.reason : null
      if (error !== null && !(error instanceof KafkaError && error.code === 'UNKNOWN_TOPIC_OR_PARTITION'))
        throw error
    }
  }
}
