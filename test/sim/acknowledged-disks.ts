/**
 * Checks at each acknowledgement that a majority of the replication factor has synced the batch. It believes neither
 * Raft nor the logs: the simulated disks report the bytes that become durable, and the factor is the one that an
 * operator has last asked for. The metadata log and the coordinators' logs are checked too, and so are the batches that
 * consumers receive.
 */
import { clusterLogName } from '../../src/broker/partitions/internal-topics.ts'
import { keyOf } from '../../src/broker/partitions/partition-table.ts'
import type { ClusterChange } from '../../src/machines/cluster/changes.ts'
import type { Proposed, Replica } from '../../src/replica/replica.ts'
import type { Recorder } from './recorder.ts'

/** A batch begins with its base offset, length, leader epoch, magic byte and CRC, which together identify it. */
const magicAt = 16
const identityBytes = 21
const magic = 2

interface Factor {
  current: number
  lowest: number
  /** Orders the changes of a placement, which every broker applies, and applies again after a restart. */
  rank: number
}

interface Exceptions {
  /** Restored metadata may have any earlier factor. */
  readonly isRolledBack: boolean
  /** An operator has run `cluster recover`, which lets one disk continue. */
  readonly hasStartedOver: boolean
}

export class AcknowledgedDisks {
  readonly #recorder: Recorder
  readonly #factors = new Map<string, Factor>()
  /** By the identity of a batch: the machines that have synced it. */
  readonly #holders = new Map<string, Set<number>>()
  /** The same sets by quorum, epoch and end offset, until the batch is acknowledged. */
  readonly #unacknowledged = new Map<string, ReadonlySet<number>>()

  constructor(recorder: Recorder, controllers: number) {
    this.#recorder = recorder
    this.#add(clusterLogName, controllers)
  }

  metadataChanged(change: ClusterChange): void {
    if (change.type === 'topicCreated') {
      for (const [index, { length }] of change.placements.entries())
        this.#add(keyOf(change.id, index), length)
    } else if (change.type === 'reassignmentStarted') {
      this.#reassign(keyOf(change.topicId, change.index), 0, change.to.length, false)
    } else if (change.type === 'partitionPlaced' && change.isRequested === true) {
      const { topicId, index, revision, members, reassignment } = change
      this.#reassign(
        keyOf(topicId, index),
        revision,
        (reassignment?.to ?? members).length,
        reassignment === null,
      )
    }
  }

  /** A backup is restored onto one broker, with a replication factor of 1. */
  backupRestored(): void {
    for (const name of this.#factors.keys()) this.#factors.set(name, { current: 1, lowest: 1, rank: 0 })
  }

  proposed({ name }: Replica, batch: Buffer, { epoch, endOffset }: Proposed): void {
    const identity = batch.toString('latin1', 0, identityBytes)
    const holders = this.#holders.get(identity) ?? new Set()
    this.#holders.set(identity, holders)
    this.#unacknowledged.set(`${name} ${epoch} ${endOffset}`, holders)
  }

  /** Finds the batches in the bytes [from, to) of a file, which have become durable. A header may span two writes. */
  synced(node: number, file: Buffer, from: number, to: number): void {
    const bytes = file.subarray(Math.max(0, from - identityBytes), to + identityBytes)
    for (let at = bytes.indexOf(magic, magicAt); at >= 0; at = bytes.indexOf(magic, at + 1))
      this.#holders.get(bytes.toString('latin1', at - magicAt, at - magicAt + identityBytes))?.add(node)
  }

  acknowledged(
    { name, log }: Replica,
    endOffset: number,
    { isRolledBack, hasStartedOver }: Exceptions,
  ): void {
    // New replicas never receive the original bytes of a batch that is deleted or compacted.
    if (hasStartedOver || endOffset <= Math.max(log.start, log.cleanOffset)) return
    const key = `${name} ${log.epochOf(endOffset - 1)} ${endOffset}`
    const holders = this.#unacknowledged.get(key)
    const factor = this.#factors.get(name)?.[isRolledBack ? 'lowest' : 'current']
    if (holders === undefined) return
    this.#unacknowledged.delete(key)
    if (factor !== undefined && holders.size > factor / 2) return
    this.#recorder.violate(
      `${name}: offset ${endOffset - 1} is acknowledged on the disks [${[...holders].join(' ')}], with a replication factor of ${factor}`,
    )
  }

  /**
   * A consumer has received a batch of a synced topic. Consumers wait only for a majority of the voters, which may be a
   * single one once replicas are lost.
   */
  served(name: string, batch: Buffer, mayLackReplicas: boolean): void {
    const holders = this.#holders.get(batch.toString('latin1', 0, identityBytes)) ?? new Set()
    const factor = mayLackReplicas ? 1 : (this.#factors.get(name)?.lowest ?? 1)
    if (holders.size > factor / 2) return
    this.#recorder.violate(
      `uncommitted-read: offset ${batch.readBigInt64BE(0)} of ${name} is served from the disks [${[...holders].join(' ')}] of ${factor}`,
    )
  }

  #add(name: string, factor: number): void {
    if (!this.#factors.has(name)) this.#factors.set(name, { current: factor, lowest: factor, rank: 0 })
  }

  /** A lower factor counts from its request on, and a higher one when its reassignment is finished. */
  #reassign(name: string, revision: number, wanted: number, isFinished: boolean): void {
    const factor = this.#factors.get(name)
    const rank = 2 * revision + Number(isFinished)
    if (factor === undefined) return
    factor.lowest = Math.min(factor.lowest, wanted)
    if (rank < factor.rank) return
    factor.rank = rank
    factor.current = isFinished ? wanted : Math.min(factor.current, wanted)
  }
}
