/**
 * The directories that one partition has on this broker: that of its replica, those of released members, and orphans.
 * It knows which of them may be opened, and which may hold records that no other broker has.
 */

import { assert } from '../../base/assert.ts'
import { Faulted, Refused } from '../../base/errors.ts'
import { brokerOf, formatMember, incarnationOf, memberOn } from '../../base/member.ts'
import { type Placement, placementOf, type Topic } from '../../machines/cluster/state.ts'
import { directoryOf, keyOf } from '../partitions/partition-table.ts'
import type { Orphan } from '../storage/data-directory.ts'
import { wasUsed } from '../storage/standing.ts'
import type { RunnerContext } from './runner-context.ts'
import { compareLogs, type LogCopy, orphanOn } from './stranded-quorum.ts'

export class PartitionFiles {
  readonly topicId: string
  readonly index: number
  /** See `Facts`. */
  stored: readonly number[] = []
  /** The copies of the partition that were in `orphans/` at the start. */
  orphans: readonly Orphan[] = []
  /** The member that was opened last, and so has been compared with its leader; -1 if that is no longer sure. */
  opened = -1
  readonly #context: RunnerContext

  constructor(context: RunnerContext, topicId: string, index: number) {
    this.topicId = topicId
    this.index = index
    this.#context = context
  }

  get topic(): Topic | undefined {
    return this.#context.image.topics.byId(this.topicId)
  }

  get placement(): Placement | null {
    const topic = this.topic
    return topic === undefined ? null : placementOf(topic, this.index)
  }

  get key(): string {
    return keyOf(this.topicId, this.index)
  }

  /** The partition's name for messages: '<topic name>-<index>'. */
  get name(): string {
    return `${this.topic?.name ?? this.topicId}-${this.index}`
  }

  directoryOf(member: number): string {
    return directoryOf(this.key, incarnationOf(member))
  }

  /** Records a member that is about to be opened. */
  add(member: number): void {
    if (!this.stored.includes(member)) this.stored = [...this.stored, member]
  }

  /** See `FoundFiles`. Incarnation 0 says nothing: below feature level 4, every replica has it. */
  isOrphaned(member: number): boolean {
    return incarnationOf(member) > 0 && this.orphans.some(({ name }) => name === this.directoryOf(member))
  }

  /** See `Facts`. */
  isRetired(member: number): boolean {
    const { dataDirectory } = this.#context
    const name = this.directoryOf(member)
    if (dataDirectory.acceptedLosses.of(this.key) !== undefined) return false
    if (!wasUsed(dataDirectory.standings.of(name), this.isOrphaned(member))) return false
    try {
      return !dataDirectory.hasFiles(name)
    } catch (error) {
      // A directory that cannot be read may be empty.
      if (error instanceof Faulted) return true
      throw error
    }
  }

  /** Whether `member` is a stand-in because a leader has contradicted its log, and not because of an accepted loss. */
  hasDiverged(member: number): boolean {
    const standing = this.#context.dataDirectory.standings.of(this.directoryOf(member))
    return standing.kind === 'standIn' && standing.divergedEpoch > 0
  }

  /**
   * Whether the lost `member` may have continued alone while this disk was unmounted, and may yet return with those records.
   * The replica here must then not drop it in turn. The loss is reported again until the member is replaced.
   */
  mayHaveBeenDroppedBy(member: number): boolean {
    const { nodeId, dataDirectory, image } = this.#context
    const own = memberOn(this.placement?.members ?? [], nodeId)
    if (own === undefined || !dataDirectory.standings.of(this.directoryOf(own)).isReturned) return false
    const disowned = image.brokers.get(brokerOf(member))?.disowned ?? []
    return !disowned.some(
      ({ topicId, index, incarnation }) =>
        index === this.index && topicId === this.topicId && incarnation === incarnationOf(member),
    )
  }

  /** @throws Refused */
  async newestOrphan(): Promise<(Orphan & { readonly copy: LogCopy }) | undefined> {
    const { nodeId, opener, dataDirectory } = this.#context
    const topic = this.topic
    const intact = []
    for (const orphan of this.orphans) {
      if (topic === undefined || !dataDirectory.hasOrphan(orphan)) continue
      const copy = await opener.inspect(topic, this.index, orphanOn(nodeId), orphan.path)
      if (copy !== null) intact.push({ ...orphan, copy })
    }
    return intact.sort((a, b) => compareLogs(a.copy, b.copy)).at(-1)
  }

  /** The orphan that a survey has reported as `copy`, if it is still here and readable. */
  async orphanWith(copy: LogCopy): Promise<Orphan | undefined> {
    const orphan = await this.newestOrphan().catch((error: unknown) => {
      if (!(error instanceof Refused)) throw error
    })
    return orphan !== undefined && compareLogs(orphan.copy, copy) === 0 ? orphan : undefined
  }

  /** Replaces the files of `member` by those of an orphan, or of a released member. @throws Faulted */
  async replace(member: number, source: Orphan | number): Promise<void> {
    const { directories, dataDirectory } = this.#context
    await directories.delete(this.directoryOf(member))
    if (typeof source === 'number')
      await dataDirectory.handOver(this.directoryOf(source), this.directoryOf(member))
    else await dataDirectory.adoptOrphan(source, this.directoryOf(member))
  }

  /** The released members that have files here. */
  get leftovers(): number[] {
    const released = this.stored.filter((member) => this.placement?.members.includes(member) === false)
    return released.filter((member) => this.#context.dataDirectory.hasFiles(this.directoryOf(member)))
  }

  reportLeftovers(): void {
    const { dataDirectory, onEvent } = this.#context
    if (this.leftovers.includes(this.opened)) this.opened = -1
    for (const member of this.leftovers) {
      const path = dataDirectory.partitionDirectory(this.directoryOf(member))
      const message =
        `${this.name} has no leader, so its released replica in ${path} is not deleted yet. If brokers were ` +
        'restored from snapshots, it may be the only copy: start all brokers (see "An older copy" in docs/recovery.md)'
      onEvent({ level: 'info', event: 'partition.leftover.kept', message, partition: this.name, path })
    }
  }

  /** Deletes the files of a released member, unless they may hold lost records. @throws Faulted */
  async delete(member: number): Promise<void> {
    const subject = `${this.name}: the deleted member ${formatMember(member)}`
    const placement = this.placement
    assert(placement?.members.includes(member) !== true, `${subject} has been released`)
    assert(placement === null || incarnationOf(member) <= placement.revision, `${subject} was placed before`)
    const { dataDirectory } = this.#context
    if (placement !== null) {
      await dataDirectory.standings.change(this.directoryOf(member), { type: 'released' })
      await this.#keepIfUnchecked(member)
    }
    await this.#context.directories.delete(this.directoryOf(member))
    this.stored = this.stored.filter((other) => other !== member)
  }

  /**
   * Sets the files of a released replica aside, because they may hold records that the leader lacks. The replica that
   * this broker opened last needs no such check: Raft has already compared its log with the leader's.
   */
  async #keepIfUnchecked(member: number): Promise<void> {
    const { dataDirectory, replicas, clock } = this.#context
    const directoryName = this.directoryOf(member)
    if (member === this.opened || !dataDirectory.hasFiles(directoryName)) return
    await replicas.replayWal(directoryName)
    await dataDirectory.setAside(directoryName, clock.now(), 'unchecked')
  }
}
