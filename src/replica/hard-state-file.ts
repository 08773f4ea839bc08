/**
 * Stores a replica's Raft hard state (epoch and vote) in the file `vote` in the partition's directory.
 *
 *     uint8 version, int32 epoch, int32 id of the candidate (-1: no vote)
 *     version 3 has an int64 for the candidate, and is written if the candidate's incarnation is not 0
 *     version 2, which only the release of feature level 3 writes, appends a copy target: int32 epoch, int64 position
 *
 * A partition that never had more than one voter has no such file; raft.ts explains why.
 */

import { int64At, putInt64 } from '../base/big-endian.ts'
import { Faulted, UpgradeRequired } from '../base/errors.ts'
import { incarnationOf } from '../base/member.ts'
import { Semaphore } from '../io/waiting.ts'
import type { Disk } from '../io/world.ts'
import type { FilePool } from '../log/files/file-pool.ts'
import type { StoredFile } from '../log/files/stored-file.ts'
import { TwoSlotFile } from '../log/files/two-slot-file.ts'
import type { HardState } from '../raft/ready.ts'

/** The size of the value, by version. */
const sizes: readonly number[] = [0, 9, 21, 13]

/** The point up to which a replica of feature level 3 had to copy the log before it could act as a voter. */
export interface CopyTarget {
  readonly epoch: number
  readonly position: number
}

export class HardStateFile implements StoredFile {
  readonly path: string
  readonly #slots: TwoSlotFile
  readonly #writes = new Semaphore(1)
  #isClosed = false

  /**
   * @throws Faulted when the file is damaged, because without its stored vote this replica could vote twice in an epoch
   */
  constructor({ disk, files, directory }: { disk: Disk; files: FilePool; directory: string }) {
    this.path = `${directory}/vote`
    this.#slots = new TwoSlotFile({ disk, files, path: this.path })
  }

  /** Returns the stored epoch and vote. The epoch is 0 if nothing was ever stored. */
  read(): HardState & { readonly copyTarget?: CopyTarget } {
    const value = this.#slots.value
    if (value === null) return { epoch: 0, votedFor: -1 }
    const [version = 0] = value
    if (version >= sizes.length) throw new UpgradeRequired(`a hard state of version ${version}`)
    if (version === 0 || value.length !== sizes[version])
      throw new Faulted('bytes', `read a hard state of ${value.length} bytes and version ${version}`)
    const epoch = value.readInt32BE(1)
    const votedFor = version === 3 ? int64At(value, 5) : value.readInt32BE(5)
    if (version !== 2) return { epoch, votedFor }
    return { epoch, votedFor, copyTarget: { epoch: value.readInt32BE(9), position: int64At(value, 13) } }
  }

  /** Resolves when the hard state is durable. */
  async store({ epoch, votedFor }: HardState): Promise<void> {
    const version = incarnationOf(votedFor) === 0 ? 1 : 3
    const value = Buffer.alloc(sizes[version] ?? 0)
    value[0] = version
    value.writeInt32BE(epoch, 1)
    if (version === 1) value.writeInt32BE(votedFor, 5)
    else putInt64(value, 5, votedFor)
    await this.#writes.run(async () => {
      await this.#slots.store(value)
    })
  }

  get isRequired(): boolean {
    return this.#slots.value !== null
  }

  isIntact(read: () => Promise<Buffer>): Promise<boolean> {
    return this.#slots.isIntact(read)
  }

  storeAgain(): Promise<boolean> {
    return this.#writes.run(async () => {
      if (this.#isClosed) return false
      await this.#slots.replace()
      return true
    })
  }

  /** Closes the file once the write in progress has ended. */
  closeWhenIdle(): Promise<void> {
    return this.#writes.run(async () => this.close())
  }

  close(): void {
    this.#isClosed = true
    this.#slots.close()
  }
}
