/** The client side of a fetch session, for tests. Partitions are written as 'topic-0'. */
import { errorName } from '../../../src/base/error-codes.ts'
import { Fetch } from '../../../src/protocol/apis/fetch.ts'
import type { RequestInput, ResponseOf } from '../../../src/protocol/notation.ts'
import { readRecords } from '../../../src/records/records.ts'
import { batchPositions } from '../../../src/records/scan.ts'

type Request = RequestInput<typeof Fetch>
export type Ask = (
  api: typeof Fetch,
  request: Request,
  version: number,
) => Promise<ResponseOf<typeof Fetch> | undefined>

export interface FetchOptions extends Partial<Omit<Request, 'topics'>> {
  readonly forget?: readonly string[]
  readonly version?: number
  readonly leaderEpoch?: number
}

export class SessionClient {
  ask: Ask
  readonly topicIds: Readonly<Record<string, string>> | null
  id = 0
  epoch = 0
  throttleTimeMs = 0

  /** @param topicIds by name; with them, requests identify topics by id */
  constructor(ask: Ask, topicIds: Readonly<Record<string, string>> | null = null) {
    this.ask = ask
    this.topicIds = topicIds
  }

  /**
   * Resolves with the error of the request, or with a line for each partition of the response: its error, or its log
   * start offset, last stable offset, high watermark and values, as in 'a-0 0/2/2 x y'.
   */
  async fetch(
    offsets: Readonly<Record<string, number>> = {},
    options: FetchOptions = {},
  ): Promise<string | string[]> {
    const { forget = [], version = this.topicIds === null ? 12 : 17, leaderEpoch = -1, ...rest } = options
    const request = {
      ...{ maxWaitMs: 0, minBytes: 1, sessionId: this.id, sessionEpoch: this.epoch },
      topics: Object.entries(offsets).map(([name, fetchOffset]) => {
        const { partition, ...topic } = this.#parse(name)
        return {
          ...topic,
          partitions: [
            { partition, fetchOffset, currentLeaderEpoch: leaderEpoch, partitionMaxBytes: 1 << 20 },
          ],
        }
      }),
      forgottenTopicsData: forget.map((name) => {
        const { partition, ...topic } = this.#parse(name)
        return { ...topic, partitions: [partition] }
      }),
      ...rest,
    }
    const response = await this.ask(Fetch, request, version)
    if (response === undefined) return 'no response'
    if (response.errorCode !== 0) return errorName(response.errorCode)
    this.id = response.sessionId
    this.epoch = this.id === 0 ? 0 : (rest.sessionEpoch ?? this.epoch) + 1
    this.throttleTimeMs = response.throttleTimeMs
    return response.responses.flatMap(({ topic, topicId, partitions }) => {
      const name = topic || Object.entries(this.topicIds ?? {}).find(([, id]) => id === topicId)?.[0]
      return partitions.map((row) => `${name}-${row.partitionIndex} ${describe(row)}`)
    })
  }

  #parse(name: string) {
    const at = name.lastIndexOf('-')
    const topic = name.slice(0, at)
    const topicId = this.topicIds?.[topic]
    return { topic, ...(topicId !== undefined && { topicId }), partition: Number(name.slice(at + 1)) }
  }
}

function describe(row: ResponseOf<typeof Fetch>['responses'][number]['partitions'][number]): string {
  if (row.errorCode !== 0) return errorName(row.errorCode)
  if (row.preferredReadReplica >= 0) return `read from ${row.preferredReadReplica}`
  const bytes = Buffer.concat(row.records)
  const values = [...batchPositions(bytes)]
    .flatMap((at) => readRecords(bytes, at, { maxExpandedBytes: 1 << 20 }))
    .map(({ value }) => String(value).slice(0, 10))
  return [`${row.logStartOffset}/${row.lastStableOffset}/${row.highWatermark}`, ...values].join(' ')
}
