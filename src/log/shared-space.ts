/** The free disk space, which all logs of a broker share. */
export interface SharedSpace {
  /** The bytes that may be used to preallocate files. */
  readonly spareBytes: number
  /** Counts bytes that are in use, or will be when they are written. */
  take(bytes: number): void
  /**
   * Whether records may use this many bytes. The last of the space is reserved for control logs, because a full disk
   * could otherwise never be freed: records are deleted only when the new log start is durable on a majority of the
   * replicas. A replay may use most of it, because its records were acknowledged.
   */
  isForRecords(bytes: number, isReplay?: boolean): boolean
}
