/** Counts the requests and records that succeed in a run, so that a passing test can report what it has exercised. */
import { Reader } from '../../base/bytes.ts'
import { ConditionalProduce } from '../../protocol/apis/conditional-produce.ts'
import { Fetch } from '../../protocol/apis/fetch.ts'
import { Produce } from '../../protocol/apis/produce.ts'
import { ShareFetch } from '../../protocol/apis/share-fetch.ts'
import { decodeRequestHeader, decodeResponseHeader } from '../../protocol/header.ts'
import { isControl, recordCount } from '../../records/batch.ts'
import { batchPositions } from '../../records/scan.ts'
import type { Coverage, RequestCount } from './outcome.ts'

/** A callback that receives the response to a request, without the size prefix. */
export type ResponseCounter = (response: Buffer) => void

const targetsMax = 100

export class CoverageCounter {
  readonly #requests = new Map<string, { sent: number; succeeded: number }>()
  #produced = 0
  #fetched = 0

  get coverage(): Coverage {
    const requests: RequestCount[] = [...this.#requests].map(([target, counts]) => ({ target, ...counts }))
    return { requests, recordsProduced: this.#produced, recordsFetched: this.#fetched }
  }

  /** Counts a sent request. Returns the function to call if the request succeeds. */
  countRequest(target: string): () => void {
    const key = this.#requests.has(target) || this.#requests.size < targetsMax ? target : 'other targets'
    const counts = this.#requests.get(key) ?? { sent: 0, succeeded: 0 }
    this.#requests.set(key, counts)
    counts.sent++
    return () => void counts.succeeded++
  }

  /**
   * Returns a callback for the response to a Kafka request. The callback counts the produced or fetched records.
   * Returns null for other kinds of request.
   * @param frame the request, including its size prefix
   */
  countRecords(apiKey: number, version: number, frame: readonly Buffer[]): ResponseCounter | null {
    const responseOf = <T>(api: Decoder<T>, response: Buffer): T => {
      const reader = new Reader(response)
      decodeResponseHeader(reader, api.responseHeaderVersion(version))
      return api.decodeResponse(reader, version)
    }
    const requestBody = (): Reader => {
      const reader = new Reader(Buffer.concat(frame).subarray(4))
      const api = apiKey === Produce.key ? Produce : ConditionalProduce
      decodeRequestHeader(reader, api.requestHeaderVersion(version))
      return reader
    }
    switch (apiKey) {
      case Produce.key: {
        const { acks, topicData } = Produce.decodeRequest(requestBody(), version)
        const counts = new Map(
          topicData.flatMap(({ name, partitionData }) =>
            partitionData.map(({ index, records }) => [`${name} ${index}`, recordsIn(records)] as const),
          ),
        )
        // With acks=0 no response follows, so the records count as produced at once.
        if (acks === 0) for (const count of counts.values()) this.#produced += count
        return (response) => {
          for (const { name, partitionResponses } of responseOf(Produce, response).responses)
            for (const { index, errorCode } of partitionResponses)
              if (errorCode === 0) this.#produced += counts.get(`${name} ${index}`) ?? 0
        }
      }
      case ConditionalProduce.key: {
        const count = recordsIn([ConditionalProduce.decodeRequest(requestBody(), version).records])
        return (response) => {
          if (responseOf(ConditionalProduce, response).errorCode === 0) this.#produced += count
        }
      }
      case Fetch.key:
        return (response) => {
          for (const { partitions } of responseOf(Fetch, response).responses)
            for (const { records } of partitions) this.#fetched += recordsIn(records)
        }
      case ShareFetch.key:
        return (response) => {
          for (const { partitions } of responseOf(ShareFetch, response).responses)
            for (const { firstOffset, lastOffset } of partitions.flatMap((one) => one.acquiredRecords))
              this.#fetched += lastOffset - firstOffset + 1
        }
      default:
        return null
    }
  }
}

interface Decoder<Response> {
  responseHeaderVersion(version: number): Parameters<typeof decodeResponseHeader>[1]
  decodeResponse(reader: Reader, version: number): Response
}

function recordsIn(batches: readonly Buffer[] | null): number {
  let count = 0
  for (const bytes of batches ?? [])
    for (const at of batchPositions(bytes)) if (!isControl(bytes, at)) count += recordCount(bytes, at)
  return count
}
