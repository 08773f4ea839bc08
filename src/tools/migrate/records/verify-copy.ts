/** Checks that the target's log is a prefix of the source's log, so that the copy can continue at the target's end. */
import { zeroUuid } from '../../../base/uuid.ts'
import { baseOffset, nextOffset } from '../../../records/batch.ts'
import { findDifference, type LogPair, recordPairs } from './compare-records.ts'
import type { OpenedLog } from './log-client.ts'
import { type BatchOrigin, originOf, topicHashOf } from './origin.ts'
import { CopyProblem, copyAgainAdvice } from './reports.ts'

const fetchBytesMax = 32 * 1024

/**
 * Checks that the target's last batch matches the source. Earlier batches need no check, because every copier runs this
 * check before it appends.
 * @throws CopyProblem if the logs do not match
 * @throws KafkaError if a request fails
 */
export async function verifyCopy(logs: LogPair): Promise<void> {
  const { source, target } = logs
  const last = await lastBatch(target)
  const origin = last && verifyOrigin(last, source)
  if (target.end > source.end)
    throw truncated(`it ends at offset ${source.end}, and the target at ${target.end}`)
  if (last === null) await verifyStart(logs, false)
  const from = Math.max(source.start, last === null ? target.start : baseOffset(last, 0))
  let lastRemoved = -1
  for await (const pairs of recordPairs(logs, from, fetchBytesMax)) {
    const difference = await findDifference(logs, pairs)
    if (difference !== null) throw truncated(difference)
    lastRemoved = pairs.findLast((pair) => pair.source === undefined)?.offset ?? lastRemoved
  }
  if (origin === null || lastRemoved < 0) return
  // The target has a record at `lastRemoved` that the source lacks. Ask the source where that record's leader epoch
  // ends. If the epoch ends at or before the record, the source was truncated. Otherwise compaction removed the record,
  // which is harmless.
  const epochEnd = await source.client.epochEnd(source, origin.leaderEpoch)
  if (epochEnd <= lastRemoved) throw truncated(`it has lost the records from offset ${epochEnd} on`)
}

/**
 * Returns the source's topic hash and leader epoch, which the copier stored in the header of the target's last batch.
 * @throws CopyProblem if the batch was not copied from the source topic
 */
function verifyOrigin(last: Buffer, source: OpenedLog): BatchOrigin {
  const origin = originOf(last)
  if (origin === null) {
    const what = `the target has records that were not copied from the source; the last is at offset ${nextOffset(last, 0) - 1}`
    throw new CopyProblem('foreign-records', `${what}. ${copyAgainAdvice}`)
  }
  // Also accept the zero id: topics have no id before Kafka 2.8, and get their id when the cluster is upgraded.
  if ([source.topicId, zeroUuid].map(topicHashOf).includes(origin.topicHash)) return origin
  const what = "the source topic was re-created, or the target's records come from a different cluster"
  throw new CopyProblem('source-recreated', `${what}. ${copyAgainAdvice}`)
}

/**
 * Checks that the target has not deleted old records that the source still has. Deletions by the target's own retention
 * are allowed.
 * @param hasRecords whether the target has any records. `retention.bytes` never empties a log, so it cannot be the
 * reason for an empty target
 * @throws CopyProblem if records are missing in the target
 * @throws KafkaError if a request fails
 */
export async function verifyStart({ source, target }: LogPair, hasRecords: boolean): Promise<void> {
  const end = Math.min(target.start, source.end)
  const first = await source.client.batches(source, source.start, end, fetchBytesMax).next()
  if (first.done === true) return
  const { retentionMs, retentionBytes } = await target.client.cleanup(target.topic)
  if (hasRecords && retentionBytes < Infinity) return
  const expiredMs = source.client.cluster.clock.now() - retentionMs
  const retained = expiredMs > 0 ? await source.client.offsetAt(source, expiredMs) : source.start
  if (retained < 0 || retained >= target.start) return
  const what = `the target starts at offset ${target.start}, and the source has records from offset ${retained} on`
  throw new CopyProblem('missing-records', `${what}. ${copyAgainAdvice}`)
}

/**
 * Finds the last batch with records. Many offsets without records may follow that batch, so the search goes backward
 * from the end in doubling steps, and then bisects.
 */
async function lastBatch(log: OpenedLog): Promise<Buffer | null> {
  let last: Buffer | null = null
  // Invariant: any batch with records after `last` lies in [low, high).
  let [low, high] = [log.start, log.end]
  for (let step = 1; low < high; step *= 2) {
    const offset = Math.max(high - step, low + Math.floor((high - low) / 2))
    const { value } = await log.client.batches(log, offset, high, fetchBytesMax).next()
    if (value === undefined) high = offset
    else [last, low] = [value, nextOffset(value, 0)]
  }
  return last
}

function truncated(evidence: string): CopyProblem {
  return new CopyProblem('source-truncated', `the source was truncated: ${evidence}. ${copyAgainAdvice}`)
}
