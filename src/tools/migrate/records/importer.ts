/** Sends the batches of many partitions to the target's leaders. */
import { KafkaError } from '../../../../client/client.ts'
import {
  type Cluster,
  LeaderQueue,
  type PartitionRoute,
  type Query,
  type QueryOutcome,
  refused,
} from '../../../../client/internal.ts'
import { sizeOf } from '../../../base/bytes.ts'
import { groupBy } from '../../../base/maps.ts'
import { ImportRecords } from '../../../protocol/apis/import-records.ts'
import { lograftLevelMin } from '../../../protocol/apis/update-features.ts'
import type { HiddenRange } from '../../../records/gaps.ts'

/** The data for one partition in an ImportRecords request. protocol/apis/import-records.ts describes the fields. */
export interface Import {
  readonly expectedEnd: number
  readonly endOffset: number
  readonly logStartOffset: number
  readonly records: readonly Buffer[]
  readonly hidden?: readonly HiddenRange[]
}

interface ImportQuery extends Query {
  readonly part: Import
}

/** Up to three requests per broker are in flight: one being sent, one being validated, and one being committed. */
const inFlightMax = 3

export class Importer {
  readonly #cluster: Cluster
  readonly #queue: LeaderQueue<ImportQuery, true>
  readonly #connectionId: number

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    this.#connectionId = cluster.nextId()
    this.#queue = new LeaderQueue(cluster.scope, (leader, queries) => this.#send(leader, queries), {
      inFlightMax,
    })
  }

  /** Checks that every broker of the target is recent enough, and that the user may call ImportRecords. */
  async checkBrokers(): Promise<void> {
    await this.#cluster.retryAtAllBrokers('the check of the target', async (nodeId) => {
      if ((await this.#cluster.levelMax(nodeId)) >= lograftLevelMin) return await this.#send(nodeId, [])
      const message = `broker ${nodeId} of the target cannot append records at given offsets`
      throw new KafkaError('UNSUPPORTED_VERSION', message, {
        advice: 'every broker of the target must run lograft 0.10 or later',
      })
    })
  }

  /**
   * Sends one import without retrying, and resolves when it is committed.
   * @throws KafkaError
   */
  async import(route: PartitionRoute, part: Import): Promise<void> {
    await this.#queue.request({ route, part, bytes: sizeOf(part.records) })
  }

  async #send(leader: number, queries: readonly ImportQuery[]): Promise<QueryOutcome<true>[]> {
    const topics = [...groupBy(queries, ({ route }) => route.topicId)].map(([topicId, own]) => ({
      topicId,
      partitions: own.map(({ route, part }) => ({
        ...part,
        index: route.partition,
        records: joinAdjacent(part.records),
      })),
    }))
    // The timeout is short, because a partition that cannot commit delays the other partitions in the same request.
    const timeoutMs = Math.ceil(this.#cluster.settings.requestTimeoutMs / 6)
    const purpose = `fetch-${this.#connectionId}` as const
    const response = await this.#cluster.request(leader, ImportRecords, { timeoutMs, topics }, { purpose })
    if (response.errorCode !== 0) throw refused(response.errorCode, 'import', response.errorMessage)
    const rows = new Map(
      response.topics.flatMap(({ topicId, partitions }) =>
        partitions.map((row) => [`${topicId} ${row.index}`, row] as const),
      ),
    )
    return queries.map(({ route, part }) => {
      const row = rows.get(`${route.topicId} ${route.partition}`)
      const what = `import at ${part.expectedEnd}`
      return row?.errorCode === 0 || refused(row?.errorCode ?? -1, what, row?.errorMessage)
    })
  }
}

/** Joins buffers that follow each other in memory, because a socket write has a cost for each buffer. */
function joinAdjacent(buffers: readonly Buffer[]): Buffer[] {
  const runs: { memory: ArrayBufferLike; from: number; end: number }[] = []
  for (const { buffer: memory, byteOffset: from, length } of buffers) {
    const last = runs.at(-1)
    if (last?.memory === memory && last.end === from) last.end += length
    else runs.push({ memory, from, end: from + length })
  }
  return runs.map(({ memory, from, end }) => Buffer.from(memory, from, end - from))
}
