/** The program of the worker threads on which the broker validates large batches and groups of small ones. */
import { serveThread } from '../io/serve-thread.ts'
import { crc } from './batch.ts'
import type { BatchFault, ProduceRules, ValidBatch } from './produce-rules.ts'
import { validateRecords, validateRecordsIfSmall } from './validate.ts'
import { validateImport } from './validate-import.ts'

export interface ValidationTask {
  readonly records: Uint8Array
  readonly rules: ProduceRules
  /** Whether `records` come from an ImportRecords request, which copies batches from another cluster. */
  readonly isImport?: boolean
}

export type ValidationOutcome =
  | BatchFault
  /** `changed` is the batch to store; null if that is the one in the task. */
  | { readonly changed: Uint8Array | null; readonly schemaIds: ValidBatch['schemaIds'] }

/** Small batches, one after the other in `records`. */
export interface GroupTask {
  readonly records: Uint8Array
  readonly batches: readonly { readonly from: number; readonly end: number; readonly rules: ProduceRules }[]
  readonly workBytesMax: number
}

/** null for a batch that turns out to be large or has to be changed, so that no outcome holds records. */
export type GroupOutcome = (BatchFault | Pick<ValidBatch, 'schemaIds'> | null)[]

serveThread<ValidationTask | GroupTask, ValidationOutcome | GroupOutcome>((task, respond) => {
  if ('batches' in task) respond(validateGroup(task))
  else {
    const outcome = validateLarge(task)
    respond(
      outcome,
      'code' in outcome || outcome.changed === null ? [] : [outcome.changed.buffer as ArrayBuffer],
    )
  }
})

function validateGroup({ records, batches, workBytesMax }: GroupTask): GroupOutcome {
  return batches.map(({ from, end, rules }) => {
    const bytes = Buffer.from(records.buffer, records.byteOffset + from, end - from)
    const sentCrc = crc(bytes, 0)
    const verdict = validateRecordsIfSmall(bytes, rules, workBytesMax)
    if (verdict === null || 'code' in verdict) return verdict
    return verdict.records === bytes && crc(bytes, 0) === sentCrc ? { schemaIds: verdict.schemaIds } : null
  })
}

function validateLarge({ records, rules, isImport }: ValidationTask): ValidationOutcome {
  const bytes = Buffer.from(records.buffer, records.byteOffset, records.byteLength)
  const sentCrc = crc(bytes, 0)
  const verdict = (isImport ? validateImport : validateRecords)(bytes, rules)
  if ('code' in verdict) return verdict
  const { schemaIds } = verdict
  if (verdict.records === bytes && crc(bytes, 0) === sentCrc) return { changed: null, schemaIds }
  // Copied, because only a whole buffer can be transferred.
  return { changed: new Uint8Array(verdict.records), schemaIds }
}
