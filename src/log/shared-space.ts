import type { WritePurpose } from '../io/world.ts'

/** The disk space that all writers of a broker share. broker/storage/space-plan.ts has the rules. */
export interface SharedSpace {
  /** How many bytes a write for this purpose may use now. */
  allowance(purpose: WritePurpose): number
  /** Counts bytes that are in use, or will be when they are written. */
  take(bytes: number): void
  /**
   * Creates a small, unsynced file without allocating a block or an inode. After a crash its content may be arbitrary.
   * Returns false if that is not possible.
   */
  createFromReserve(path: string, content: readonly Buffer[]): boolean
}
