/** The free disk space, which all logs of a broker share. broker/storage/write-purposes.ts says who may use how much. */
export interface SharedSpace {
  /** The bytes that may be used to preallocate files. */
  readonly spareBytes: number
  /** Counts bytes that are in use, or will be when they are written. */
  take(bytes: number): void
  /** Whether the log in `directory` may write this many bytes of batches. */
  allowsAppend(directory: string, bytes: number): boolean
  /** Measures how large a cleaned segment may become. */
  rewriteBytesMax(): number
}
