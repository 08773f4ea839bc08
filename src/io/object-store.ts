/**
 * A store of immutable objects: an S3 bucket, a directory, or the simulated one. It only keeps bytes. Nothing relies on
 * conditional writes, so a key is written once and never reused.
 */
import { Faulted } from '../base/errors.ts'

/**
 * Keys are relative to `url`, with '/' between names of letters, digits, '.', '_' and '-'. Every call ends within a
 * bounded time, makes one attempt, and rejects with StoreFaulted. Callers retry on their own clock.
 */
export interface ObjectStore {
  /** Such as 's3://bucket/prefix', for messages. */
  readonly url: string
  /** The address of an S3 server other than Amazon's. */
  readonly endpoint?: string | undefined
  /** Stores the whole object durably, or nothing. After a rejection the object may still appear, even much later. */
  put(key: string, content: readonly Buffer[]): Promise<void>
  /** Reads from `position` on. Resolves with the bytes read, which are fewer than fit only at the end of the object. */
  get(key: string, into: Buffer, position: number): Promise<number>
  /** Removes the objects that exist. After a rejection any of them may remain. */
  remove(keys: readonly string[]): Promise<void>
  /** Up to 1,000 objects whose keys begin with `prefix` and sort after `after`, in the order of their keys. */
  list(prefix: string, after?: string): Promise<ObjectPage>
  /** Rejects the calls in progress, and all later ones. */
  close(): void
}

export const objectsPerPage = 1000

export interface ObjectPage {
  readonly objects: readonly StoredObject[]
  /** Whether further objects follow the last one. */
  readonly isTruncated: boolean
}

export interface StoredObject {
  readonly key: string
  readonly size: number
}

/**
 * - `unavailable`: a timeout, a broken connection, throttling or a server error, which a retry may overcome.
 * - `refused`: the bucket, the credentials or their rights are wrong, which takes an operator.
 * - `missing`: there is no object with this key.
 * - `damaged`: the object is there, but fails its checksum or is not the one that the manifest describes.
 */
export type StoreFailure = 'unavailable' | 'refused' | 'missing' | 'damaged'

/** A fault of the remote tier. It never takes a partition offline, and never starts a repair of the local log. */
export class StoreFaulted extends Faulted {
  override name = 'StoreFaulted'
  readonly failure: StoreFailure

  constructor(failure: StoreFailure, operation: string, options?: { cause?: unknown }) {
    super('net', operation, options)
    this.failure = failure
  }

  /** Leaves out the prefix `net:`, which would mislead about a directory or a missing object. */
  override get description(): string {
    return this.message.replace(/^net: /, '')
  }
}
