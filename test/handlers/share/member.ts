/** A share consumer that sends exactly the requests that a test asks for, and returns their results as text. */
import { errorName } from '../../../src/base/error-codes.ts'
import { acknowledgeType, ShareAcknowledge } from '../../../src/protocol/apis/share-acknowledge.ts'
import { ShareFetch } from '../../../src/protocol/apis/share-fetch.ts'
import type { AnyApi, RequestInput, ResponseOf } from '../../../src/protocol/notation.ts'

export interface Asker {
  ask<A extends AnyApi>(api: A, request: RequestInput<A>): Promise<ResponseOf<A>>
}

type FetchOptions = Partial<RequestInput<typeof ShareFetch>> & { readonly acknowledge?: string }

/** Parses 'accept 0-4, release 5'. */
export function batchesOf(text: string) {
  return (text === '' ? [] : text.split(', ')).map((part) => {
    const [type, first, last = first] = part.split(/[ -]/)
    const code = acknowledgeType[type as keyof typeof acknowledgeType] ?? Number(type)
    return { firstOffset: Number(first), lastOffset: Number(last), acknowledgeTypes: [code] }
  })
}

export class Member {
  readonly connection: Asker
  readonly id: { readonly groupId: string; readonly memberId: string }
  readonly topicId: string
  epoch = 0
  partitions = [0]
  /** The last response to ShareFetch. */
  response: ResponseOf<typeof ShareFetch> | null = null

  constructor(
    connection: Asker,
    id: { readonly groupId: string; readonly memberId: string },
    topicId: string,
  ) {
    this.connection = connection
    this.id = id
    this.topicId = topicId
  }

  /** Returns errors and acquired ranges with their delivery counts: '0-4#2 5-9#1'. */
  async fetch({ acknowledge = '', ...options }: FetchOptions = {}): Promise<string> {
    const response = await this.connection.ask(ShareFetch, {
      ...this.#request(acknowledge),
      ...{ maxWaitMs: 500, minBytes: 1, maxRecords: 500, batchSize: 500, forgottenTopicsData: [] },
      ...options,
    })
    this.response = response
    if (response.errorCode !== 0) return errorName(response.errorCode)
    const rows = response.responses.flatMap(({ partitions }) => partitions)
    const words = rows.flatMap(({ partitionIndex, errorCode, acknowledgeErrorCode, acquiredRecords }) => [
      ...[acknowledgeErrorCode, errorCode].filter((code) => code !== 0).map(errorName),
      ...acquiredRecords.map(
        ({ firstOffset, lastOffset, deliveryCount }) =>
          `${partitionIndex === 0 ? '' : `p${partitionIndex}:`}${firstOffset}-${lastOffset}#${deliveryCount}`,
      ),
    ])
    return words.join(' ')
  }

  /** Returns the name of the error. */
  async acknowledge(
    text: string,
    options: Partial<RequestInput<typeof ShareAcknowledge>> = {},
  ): Promise<string> {
    const request = { ...this.#request(text), isRenewAck: text.includes('renew'), ...options }
    const { errorCode, responses } = await this.connection.ask(ShareAcknowledge, request)
    return errorName(errorCode || (responses[0]?.partitions[0]?.errorCode ?? 0))
  }

  close(text = ''): Promise<string> {
    return this.acknowledge(text, { shareSessionEpoch: -1 })
  }

  #request(text: string) {
    const partitions = this.partitions.map((partitionIndex, at) => ({
      partitionIndex,
      acknowledgementBatches: at === 0 ? batchesOf(text) : [],
    }))
    return { ...this.id, shareSessionEpoch: this.epoch++, topics: [{ topicId: this.topicId, partitions }] }
  }
}
