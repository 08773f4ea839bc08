/**
 * Stores the ballot of one quorum member in `vote` in its partition's folder.
 *
 *     uint8 version, int32 epoch, int32 id of the candidate (-1: no vote)
 *
 * A partition that never had more than one voter has no such file; raft.ts explains why.
 */
import { Faulted, UpgradeRequired } from '../base/errors.ts'
import type { Disk } from '../io/world.ts'
import type { FilePool } from '../log/files/file-pool.ts'
import { TwoSlotFile } from '../log/files/two-slot-file.ts'
import type { Ballot } from '../raft/ready.ts'

const version = 1
const size = 9

export class BallotFile {
  readonly #slots: TwoSlotFile

  /** @throws Faulted when the file is damaged: without the ballot this member could vote twice in an epoch */
  constructor(options: { disk: Disk; files: FilePool; folder: string }) {
    this.#slots = new TwoSlotFile({ ...options, path: `${options.folder}/vote` })
  }

  /** Returns the newest ballot, with epoch 0 when none was ever stored. */
  read(): Ballot {
    const value = this.#slots.value
    if (value === null) return { epoch: 0, votedFor: -1 }
    if ((value[0] ?? 0) > version) throw new UpgradeRequired(`a ballot of version ${value[0]}`)
    if (value.length !== size || value[0] !== version) {
      throw new Faulted('bytes', `read a ballot of ${value.length} bytes and version ${value[0]}`)
    }
    return { epoch: value.readInt32BE(1), votedFor: value.readInt32BE(5) }
  }

  /** Resolves when the ballot is durable. */
  async store(ballot: Ballot): Promise<void> {
    const value = Buffer.alloc(size)
    value[0] = version
    value.writeInt32BE(ballot.epoch, 1)
    value.writeInt32BE(ballot.votedFor, 5)
    await this.#slots.store(value)
  }

  close(): void {
    this.#slots.close()
  }
}
