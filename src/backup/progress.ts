/** How a long operation reports to its caller. */
export interface BackupProgress {
  /** Ends the previous phase. `bytes` is an estimate. */
  begin(phase: 'copying' | 'verifying' | 'restoring', bytes: number): Promise<void>
  advance(bytes: number): void
  warn(message: string): void
}
