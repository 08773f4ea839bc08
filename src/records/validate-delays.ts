/** Checks the times of a produced batch that has delayed records (deliver-at.ts). */
import { DelayReader, deliverAtHeader, looksLikeSeconds, waitMsMaxOf } from './deliver-at.ts'
import { type BatchFault, type ProduceRules, type RecordError, recordErrorsMax } from './produce-rules.ts'

const quotedBytesMax = 40

/** @param records uncompressed, and accepted by `scanRecords` */
export function delaysFault(records: Buffer, rules: ProduceRules): BatchFault | null {
  const recordErrors: RecordError[] = []
  const reader = new DelayReader(records)
  for (let batchIndex = 0; recordErrors.length < recordErrorsMax && reader.next(); batchIndex++) {
    if (!reader.hasHeader) continue
    const dueMs = reader.dueMs()
    const error = dueMs === null ? formatError(reader.headerValue()) : delayError(dueMs, rules)
    if (error !== null) recordErrors.push({ batchIndex, batchIndexErrorMessage: error })
  }
  const [first] = recordErrors
  if (first === undefined) return null
  const detail = `record ${first.batchIndex} of the batch: ${first.batchIndexErrorMessage}`
  return { code: 'INVALID_RECORD', detail, recordErrors }
}

/**
 * Says why a record cannot wait until `dueMs`; null if it can. Retention counts from the append and covers both tiers,
 * so the record's timestamp does not matter.
 */
function delayError(dueMs: number, { partition, topic, request }: ProduceRules): string | null {
  const { nowMs } = request
  const { retentionMs } = topic
  if (looksLikeSeconds(dueMs, nowMs))
    return `${deliverAtHeader} must be milliseconds since 1970, and ${dueMs} looks like seconds`
  if (dueMs <= nowMs + waitMsMaxOf(retentionMs)) return null
  return (
    `the record is due at ${new Date(dueMs).toISOString()}, and retention could delete it before a worker gets it: ` +
    `retention.ms of ${partition} is ${retentionMs}, and a delay may take 99% of that. Raise it, or shorten the delay`
  )
}

function formatError(value: Buffer): string {
  const expected = `${deliverAtHeader} must be milliseconds since 1970 in decimal digits`
  if (value.length === 0) return `${expected}, and has no value`
  const text = value.toString('latin1', 0, quotedBytesMax)
  if (/[^\t\n\r -~]/.test(text)) return `${expected}, not ${value.length} bytes of binary data`
  const quoted = JSON.stringify(value.length > quotedBytesMax ? `${text}...` : text)
  return /^"\d+"$/.test(quoted)
    ? `${expected}, and ${text} is after the year 9999: it may be microseconds or nanoseconds`
    : `${expected}, not ${quoted}`
}
