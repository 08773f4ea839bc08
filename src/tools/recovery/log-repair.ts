/** Finds the damaged logs of a stopped broker, and repairs those that have no other replica. */

import { incarnationOf, memberOn } from '../../base/member.ts'
import { hasMachine } from '../../broker/partitions/internal-topics.ts'
import { directoryOf, keyOf } from '../../broker/partitions/partition-table.ts'
import { checkAcceptable } from '../../broker/replicas/only-replica-loss.ts'
import { hasOnlyCopyOfHolds, lostHoldsBatch } from '../../broker/snapshots/lost-holds.ts'
import { setAsideSuffix } from '../../log/files/names.ts'
import { conditionOf, type LogCondition, needsRepair } from '../../log/recovery/log-condition.ts'
import { type Loss, planSalvage, type SalvageOptions, salvageLog } from '../../log/recovery/salvage.ts'
import { historyOf, moveOf, type Topic } from '../../machines/cluster/state.ts'
import { isSnapshotsTopic } from '../../protocol/snapshot-format.ts'
import { type StoppedBroker, unlessDamaged } from './stopped-broker.ts'
import { replicaFault } from './stored-replicas.ts'

export { describeLoss } from '../../broker/replicas/only-replica-loss.ts'

export class LogRepair {
  readonly topic: Topic
  readonly index: number
  readonly #broker: StoppedBroker
  readonly #name: string
  readonly #options: SalvageOptions

  /** @param endOffsetMin the log continues at this offset or above */
  constructor(broker: StoppedBroker, topic: Topic, index: number, endOffsetMin: number) {
    this.topic = topic
    this.index = index
    const { world, files, walFiles, nodeId } = broker
    this.#broker = broker
    const member = memberOn(historyOf(topic, index).members, nodeId) ?? nodeId
    this.#name = directoryOf(keyOf(topic.id, index), incarnationOf(member))
    const directory = broker.directory.partitionDirectory(this.#name)
    this.#options = {
      ...world,
      files,
      walFiles,
      directory,
      member,
      hasMachine: hasMachine(topic.name),
      hasSnapshots: isSnapshotsTopic(topic.name) || broker.settingsOf(topic.configs).keepsSnapshots,
      endOffsetMin,
      onEvent: () => {},
    }
  }

  get directory(): string {
    return this.#options.directory
  }

  /** @throws Faulted */
  get hasCutFiles(): boolean {
    return this.#options.disk.list(this.directory).some((name) => name.endsWith(setAsideSuffix))
  }

  get isTiered(): boolean {
    return this.#broker.isTiered(this.topic)
  }

  get replicas(): number {
    return this.topic.placements[this.index]?.length ?? 0
  }

  /** Whether this is the only replica, apart from those that a reassignment is adding. */
  get isOnlySource(): boolean {
    return moveOf(this.topic, this.index)?.from.every((id) => id === this.#broker.nodeId) === true
  }

  /** Reads the whole log. An only replica that ends below `endOffsetMin` has lost its tail. @throws Faulted */
  async check(): Promise<LogCondition> {
    const { directory } = this.#broker
    if (!directory.hasPartition(this.#name) && !directory.standings.lists(this.#name)) return 'intact'
    const { disk, hasMachine, endOffsetMin } = this.#options
    const replica = { name: this.#name, directory: this.directory, hasMachine }
    if (replicaFault(disk, directory.standings, replica) !== null) return 'damaged'
    const condition = (await unlessDamaged(conditionOf(this.#options, this.replicas > 1))) ?? 'damaged'
    if (needsRepair(condition)) return condition
    const end = await unlessDamaged(this.#broker.withLog(this.#name, (log) => log.end))
    return end === null || (this.replicas === 1 && !hasMachine && end < endOffsetMin) ? 'damaged' : condition
  }

  /** What `apply` would give up. @throws Faulted 'bytes' when the log cannot be repaired */
  async plan(): Promise<Loss> {
    const loss = this.#qualified(await planSalvage(this.#options))
    this.#check(loss)
    return loss
  }

  /** @throws Faulted */
  async apply(): Promise<Loss> {
    const { directory } = this.#broker
    if (directory.standings.of(this.#name).kind === 'outdated')
      await directory.storeIdentity({ isRevocable: false })
    const losesHolds =
      isSnapshotsTopic(this.topic.name) &&
      hasOnlyCopyOfHolds(await this.#broker.clusterState(), this.topic.name)
    const options = { ...this.#options, replacement: losesHolds ? lostHoldsBatch : undefined }
    const loss = this.#qualified(
      await salvageLog(options, (planned) => this.#check(this.#qualified(planned))),
    )
    await directory.standings.change(this.#name, { type: 'forgotten' })
    this.#options.disk.remove(`${this.directory}/vote`)
    return loss
  }

  /** Marks the log's end as unknown if it is from an older copy of the disk, whose files show only an earlier end. */
  #qualified(loss: Loss): Loss {
    return this.#broker.directory.standings.of(this.#name).kind === 'outdated'
      ? { ...loss, isEndKnown: false }
      : loss
  }

  #check(loss: Loss): void {
    const settings = this.#broker.settingsOf(this.topic.configs)
    checkAcceptable(loss, { name: this.#name, settings }, this.#options.endOffsetMin)
  }
}
