/** One epoch in which this broker leads a tiered partition. Nothing is read or committed through it after its end. */
import { Refused } from '../../base/errors.ts'
import type { ManifestChange, ManifestState } from '../../log/state/manifest.ts'
import type { TieredPartition } from './tiered-partition.ts'

export class Leadership {
  readonly partition: TieredPartition
  readonly epoch: number

  /** The partition's replica is the ready leader. */
  constructor(partition: TieredPartition) {
    this.partition = partition
    this.epoch = partition.replica.epoch
  }

  get isCurrent(): boolean {
    const { isClosed, replica } = this.partition
    return !isClosed && replica.isReady && replica.epoch === this.epoch
  }

  /** The committed manifest. @throws Refused once another leader may have changed it */
  get manifest(): ManifestState {
    this.check()
    return this.partition.replica.log.manifest
  }

  /** @throws Refused */
  check(): void {
    if (!this.isCurrent) throw new Refused('NOT_LEADER_OR_FOLLOWER')
  }

  /** Only the epoch that has put an object may commit it, because any later leader removes it as garbage. */
  async commit(change: ManifestChange): Promise<void> {
    this.check()
    await this.partition.replica.changeManifest(change)
  }
}
