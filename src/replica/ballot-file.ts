/**
 * Stores the ballot of one quorum member in `vote` in its partition's folder.
 *
 *     uint8 version, int32 epoch, int32 id of the candidate (-1: no vote)
 *     in version 2 also the copy target: int32 epoch, int64 position
 *
 * A partition that never had more than one voter has no such file; raft.ts explains why.
 */
import { int64At, putInt64 } from '../base/big-endian.ts'
import { Faulted, UpgradeRequired } from '../base/errors.ts'
import type { Disk } from '../io/world.ts'
import type { FilePool } from '../log/files/file-pool.ts'
import { TwoSlotFile } from '../log/files/two-slot-file.ts'
import type { Ballot } from '../raft/ready.ts'

const plain = { version: 1, size: 9 }
const withTarget = { version: 2, size: 21 }

export interface BallotFileOptions {
  readonly disk: Disk
  readonly files: FilePool
  readonly folder: string
  /** False while an earlier release, which reads only version 1, may open the folder. Default: true. */
  readonly storesCopyTarget?: (() => boolean) | undefined
}

export class BallotFile {
  readonly #slots: TwoSlotFile
  readonly #storesCopyTarget: () => boolean

  /** @throws Faulted when the file is damaged: without the ballot this member could vote twice in an epoch */
  constructor(options: BallotFileOptions) {
    this.#slots = new TwoSlotFile({ ...options, path: `${options.folder}/vote` })
    this.#storesCopyTarget = options.storesCopyTarget ?? (() => true)
  }

  /** Returns the newest ballot, with epoch 0 when none was ever stored. */
  read(): Ballot {
    const value = this.#slots.value
    if (value === null) return { epoch: 0, votedFor: -1 }
    const [version = 0] = value
    if (version > withTarget.version) throw new UpgradeRequired(`a ballot of version ${version}`)
    const format = version === withTarget.version ? withTarget : plain
    if (value.length !== format.size || version !== format.version) {
      throw new Faulted('bytes', `read a ballot of ${value.length} bytes and version ${value[0]}`)
    }
    const ballot = { epoch: value.readInt32BE(1), votedFor: value.readInt32BE(5) }
    if (format === plain) return ballot
    return { ...ballot, copyTarget: { epoch: value.readInt32BE(9), position: int64At(value, 13) } }
  }

  /** Resolves when the ballot is durable. */
  async store(ballot: Ballot): Promise<void> {
    const target = this.#storesCopyTarget() ? ballot.copyTarget : undefined
    const { version, size } = target === undefined ? plain : withTarget
    const value = Buffer.alloc(size)
    value[0] = version
    value.writeInt32BE(ballot.epoch, 1)
    value.writeInt32BE(ballot.votedFor, 5)
    if (target !== undefined) {
      value.writeInt32BE(target.epoch, 9)
      putInt64(value, 13, target.position)
    }
    await this.#slots.store(value)
  }

  close(): void {
    this.#slots.close()
  }
}
