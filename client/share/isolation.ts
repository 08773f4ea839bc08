/**
 * Finds the record that crashes its workers, without blaming those that run beside it. The more crashes a record has been
 * part of, the fewer handlers run with it, and at last none. Only a crash of a record that ran alone is its fault.
 */
import type { Lease } from './record-lock.ts'

/** The most handlers that may run while this record does, its own included. */
export function concurrencyFor({ crashes }: Lease, crashesMax: number, concurrency: number): number {
  if (mustRunAlone(crashes, crashesMax)) return 1
  // One crash is forgiven, because most have nothing to do with any record.
  return crashes <= 1 ? concurrency : Math.max(1, Math.floor(concurrency / 4 ** (crashes - 1)))
}

/** Whether a further crash would be the record's last. */
export function mustRunAlone(crashes: number, crashesMax: number): boolean {
  return crashes > 0 && crashes >= crashesMax - 1
}

export function causesCrashes({ crashes, hasCrashedAlone }: Lease, crashesMax: number): boolean {
  return hasCrashedAlone && crashes >= crashesMax
}
