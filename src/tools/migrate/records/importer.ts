/** Sends the batches of many partitions to the target's leaders. */
import { KafkaError } from '../../../../client/client.ts'
import {
  type Cluster,
  type Import,
  type ImportQuery,
  importAtLeader,
  LeaderQueue,
  type PartitionRoute,
} from '../../../../client/internal.ts'
import { sizeOf } from '../../../base/bytes.ts'
import { lograftLevelMin } from '../../../protocol/apis/update-features.ts'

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
        advice: 'every broker of the target must run lograft 0.11 or later',
      })
    })
  }

  /**
   * Sends one import without retrying, and resolves when it is committed.
   * @throws KafkaError
   */
  async import(route: PartitionRoute, part: Import): Promise<void> {
    const records = joinAdjacent(part.records)
    await this.#queue.request({ route, part: { ...part, records }, bytes: sizeOf(records) })
  }

  #send(leader: number, queries: readonly ImportQuery[]): Promise<(true | KafkaError)[]> {
    return importAtLeader(this.#cluster, leader, queries, {
      // The timeout is short, because a partition that cannot commit delays the other partitions in the same request.
      commitMs: Math.ceil(this.#cluster.settings.requestTimeoutMs / 6),
      purpose: `fetch-${this.#connectionId}`,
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
