/** The topics of a consumer. A call of `subscribe` counts for every later `run`, even if it is pending or has failed. */
import { check } from './error-mapping.ts'
import { loadTopics } from './metadata.ts'
import type { Session } from './session.ts'
import type { Cluster, ConsumerSubscribeTopic, ConsumerSubscribeTopics } from './types.ts'

/** Where a partition without a committed offset starts. */
export type Start = 'beginning' | 'end'

export class Subscriptions {
  readonly #session: Session
  readonly #cluster: Cluster
  readonly #topics = new Map<string, Start>()
  /** The topics for which `subscribe` has succeeded. */
  readonly #confirmed = new Set<string>()
  readonly #named = new Set<string>()
  /** Resolves when all calls so far have succeeded or failed. */
  #settled: Promise<unknown> = Promise.resolve()

  constructor(session: Session, cluster: Cluster) {
    this.#session = session
    this.#cluster = cluster
  }

  async add({
    topic,
    topics: given,
    fromBeginning,
  }: Partial<ConsumerSubscribeTopic & ConsumerSubscribeTopics>): Promise<void> {
    const topics = given ?? (topic ? [topic] : undefined)
    check(Array.isArray(topics), 'Invalid subscription: "topics" must be a list of names and patterns')
    for (const one of topics)
      check(typeof one === 'string' || isPattern(one), `Invalid topic ${one}: expected a string or a RegExp`)
    const wanted = [...topics]
    for (const one of wanted) if (typeof one === 'string') this.#named.add(one)
    let names: string[] = []
    const lookedUp = this.#session.calls.run(async () => {
      names = await this.#match(wanted)
      await this.#cluster.addMultipleTargetTopics(names)
      for (const name of names) this.#confirmed.add(name)
    })
    // Look-ups complete in any order, and the last call for a topic decides where it starts.
    this.#settled = Promise.allSettled([this.#settled, lookedUp]).then(() => {
      for (const name of names) this.#topics.set(name, fromBeginning ? 'beginning' : 'end')
    })
    await lookedUp
  }

  /** False for a topic that only matches a pattern. */
  isNamed(topic: string): boolean {
    return this.#named.has(topic)
  }

  /** Looks up the topics of a run. The topic of a failed `subscribe` is left out if the brokers still refuse it. */
  load(): Promise<Map<string, Start>> {
    const create = this.#session.createsTopics
    return this.#session.retry(async (cluster) => {
      await this.#settled
      const topics = new Map(this.#topics)
      const doubtful = [...topics.keys()].filter((name) => !this.#confirmed.has(name))
      if (doubtful.length > 0) {
        await loadTopics(cluster, doubtful, create).catch(async () => {
          const { errors } = await cluster.metadata.refresh(doubtful)
          for (const name of doubtful) if (errors.has(name)) topics.delete(name)
        })
      }
      await loadTopics(cluster, [...topics.keys()], create)
      return topics
    })
  }

  /** A pattern stands for the topics that match it now. */
  async #match(topics: readonly (string | RegExp)[]): Promise<string[]> {
    const existing = topics.some(isPattern)
      ? (await this.#cluster.metadata()).topicMetadata.map(({ topic }) => topic)
      : []
    return topics.flatMap((one) => (isPattern(one) ? existing.filter((name) => name.search(one) >= 0) : one))
  }
}

/** Under jest a RegExp may belong to a different realm. */
function isPattern(value: unknown): value is RegExp {
  return Object.prototype.toString.call(value) === '[object RegExp]'
}
