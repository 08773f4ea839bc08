/** The program of the worker threads on which the broker validates large batches, one after the other. */
import { parentPort } from 'node:worker_threads'
import { crc } from './batch.ts'
import type { BatchFault, ProduceRules } from './validate.ts'
import { type ValidBatch, validateRecords } from './validate-records.ts'

export interface ValidationTask {
  readonly records: Uint8Array
  readonly rules: ProduceRules
}

export type ValidationOutcome =
  | BatchFault
  /** `changed` is the batch to store; null if that is the one in the task. */
  | { readonly changed: Uint8Array | null; readonly schemaIds: ValidBatch['schemaIds'] }

parentPort?.on('message', ({ records, rules }: ValidationTask) => {
  const bytes = Buffer.from(records.buffer, records.byteOffset, records.byteLength)
  const sentCrc = crc(bytes, 0)
  const verdict = validateRecords(bytes, rules)
  if ('code' in verdict) return respond(verdict)
  const { schemaIds } = verdict
  if (verdict.records === bytes && crc(bytes, 0) === sentCrc) return respond({ changed: null, schemaIds })
  // Copied, because only a whole buffer can be transferred.
  const changed = new Uint8Array(verdict.records)
  respond({ changed, schemaIds }, [changed.buffer])
})

function respond(outcome: ValidationOutcome, transfer: ArrayBuffer[] = []): void {
  parentPort?.postMessage(outcome, transfer)
}
