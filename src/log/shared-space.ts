/**
 * Tracks the free disk space that all logs of a broker share. The limits on its use are defined in
 * broker/storage/write-purposes.ts.
 */
export interface SharedSpace {
  /** The bytes that may be used to preallocate files. */
  readonly spareBytes: number
  /** Counts bytes that are in use, or will be when they are written. */
  take(bytes: number): void
  /** Whether the log in `directory` may write this many bytes of batches. */
  allowsAppend(directory: string, bytes: number): boolean
  /** Measures the free disk space again. Returns the most bytes that compaction may write to one new segment. */
  rewriteBytesMax(): number
}
