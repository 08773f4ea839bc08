import type { RequestContext } from '../handlers/handler.ts'
import type { Fetch } from '../protocol/apis/fetch.ts'
import type { RequestOf } from '../protocol/notation.ts'

const clientsMax = 1000

/** The partitions that each client id has fetched since a member with that id last received an assignment. */
export class SeenFetches {
  readonly #byClient = new Map<string, Set<string>>()

  has(clientId: string, topic: string, index: number): boolean {
    return this.#byClient.get(clientId)?.has(`${topic}-${index}`) ?? true
  }

  assigned({ clientId }: RequestContext): void {
    if (this.#byClient.size >= clientsMax) this.#byClient.clear()
    this.#byClient.set(clientId ?? '', new Set())
  }

  fetched({ topics }: RequestOf<typeof Fetch>, { clientId, broker }: RequestContext): void {
    const seen = this.#byClient.get(clientId ?? '')
    if (seen === undefined) return
    for (const { topic, topicId, partitions } of topics) {
      const known = broker.image.topics.byName(topic) ?? broker.image.topics.byId(topicId)
      for (const { partition } of partitions)
        if (known?.placements[partition] !== undefined) seen.add(`${known.name}-${partition}`)
    }
  }
}
