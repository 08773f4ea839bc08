/** The free disk space, which all logs of a broker share. broker/storage/write-purposes.ts defines the limits. */
export interface SharedSpace {
  /** The bytes that may be used to preallocate files. */
  readonly spareBytes: number
  /** Counts bytes that are in use, or will be when they are written. */
  take(bytes: number): void
  /** Whether the log in `directory` may write this many bytes of batches. */
  allowsAppend(directory: string, bytes: number): boolean
  /** Measures the free disk space, and returns the size limit for a segment that compaction writes. */
  rewriteBytesMax(): number
}
