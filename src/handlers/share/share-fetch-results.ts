/** The partitions of a ShareFetch response: those that the request names, and others that have records or an error. */
import type { Refused } from '../../base/errors.ts'
import type { PartitionId } from '../../broker/cluster/peer-calls.ts'
import { partitionKey } from '../../broker/share/share-session.ts'
import type { DeliveryRange } from '../../machines/share-state/state.ts'
import type { RequestContext } from '../handler.ts'
import { LeaderHints } from '../records/leader-hints.ts'
import { type ErrorFields, errorFields, noError } from '../request-parts.ts'
import { isMisdirected, leaderHint } from './share-request.ts'

interface Row extends PartitionId {
  fetchError: ErrorFields
  acknowledgeError: ErrorFields
  records: readonly Buffer[]
  acquiredRecords: readonly DeliveryRange[]
  lost: readonly number[]
}

export class ShareFetchResults {
  readonly #rows = new Map<string, Row>()

  constructor(requested: readonly PartitionId[]) {
    for (const id of requested) this.#row(id)
  }

  acknowledged(id: PartitionId, error: ErrorFields): void {
    this.#row(id).acknowledgeError = error
  }

  acquired(id: PartitionId, records: readonly Buffer[], acquiredRecords: readonly DeliveryRange[]): void {
    Object.assign(this.#row(id), { records, acquiredRecords, fetchError: noError })
  }

  claimed(id: PartitionId, lost: readonly number[]): void {
    this.#row(id).lost = lost
  }

  failed(id: PartitionId, refused: Refused): void {
    this.#row(id).fetchError = errorFields(refused)
  }

  get misdirected(): PartitionId[] {
    return [...this.#rows.values()].filter(({ fetchError, acknowledgeError }) =>
      isMisdirected(fetchError.errorCode, acknowledgeError.errorCode),
    )
  }

  response(context: RequestContext) {
    const hints = new LeaderHints(context)
    const responses = [...Map.groupBy([...this.#rows.values()], ({ topicId }) => topicId)].map(
      ([topicId, rows]) => ({
        topicId,
        partitions: rows.map((row) => ({
          partitionIndex: row.index,
          ...row.fetchError,
          acknowledgeErrorCode: row.acknowledgeError.errorCode,
          acknowledgeErrorMessage: row.acknowledgeError.errorMessage,
          currentLeader: leaderHint(hints, row, row.fetchError.errorCode, row.acknowledgeError.errorCode),
          records: row.records,
          acquiredRecords: row.acquiredRecords,
          lost: row.lost,
        })),
      }),
    )
    return { responses, nodeEndpoints: hints.endpoints }
  }

  #row({ topicId, index }: PartitionId): Row {
    const key = partitionKey({ topicId, index })
    let row = this.#rows.get(key)
    if (row === undefined) {
      row = {
        topicId,
        index,
        fetchError: noError,
        acknowledgeError: noError,
        records: [],
        acquiredRecords: [],
        lost: [],
      }
      this.#rows.set(key, row)
    }
    return row
  }
}
