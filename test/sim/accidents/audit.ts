/** Compares the settled cluster with what its disks held after a rollback. */
import { brokerOf } from '../../../src/base/member.ts'
import { clusterLogName } from '../../../src/broker/partitions/internal-topics.ts'
import { parseDirectory } from '../../../src/broker/partitions/partition-table.ts'
import type { ClusterState } from '../../../src/machines/cluster/state.ts'
import { majority } from '../../../src/raft/quorum.ts'
import type { Cluster } from '../cluster.ts'
import type { Recorder } from '../recorder.ts'
import { partitionsIn } from '../settlement.ts'
import { contentsOfCopy, type Holding, holdingsOf } from './holdings.ts'
import { type MissingBatch, missingBatches, type Rollback } from './rollback.ts'

const asideDirectories = ['damaged', 'orphans']

export class Audit {
  readonly #cluster: Cluster
  readonly #recorder: Recorder
  readonly #rollback: Rollback

  constructor(cluster: Cluster, recorder: Recorder, rollback: Rollback) {
    this.#cluster = cluster
    this.#recorder = recorder
    this.#rollback = rollback
  }

  check(image: ClusterState): void {
    const { machines, stateChecker } = this.#cluster
    const now = machines.flatMap((machine) => holdingsOf(machine, stateChecker))
    const partitions = partitionsIn(image)
    for (const quorum of new Set(this.#rollback.after.map((one) => one.quorum))) {
      if (stateChecker.manifests.deletedTopics.has(parseDirectory(quorum)?.topicId ?? '')) continue
      const partition = partitions.find((one) => one.quorum === quorum)
      const nodes = quorum === clusterLogName ? [...image.brokers.keys()] : partition?.members.map(brokerOf)
      const replicas = now.filter((one) => one.quorum === quorum && nodes?.includes(one.node))
      const missing = missingBatches(this.#rollback, quorum, replicas)
      const name = partition?.key ?? quorum
      // The creation of a topic is a record of the metadata log, and is checked there.
      const lost = nodes && missing.find(({ promise }) => promise !== null)
      // Only the metadata tells that the former replicas are outdated, so the partition continues from them without it.
      const isMoveLost =
        lost !== undefined && this.#rollback.moved?.has(quorum) === true && this.#isMetadataRolledBack
      if (isMoveLost) this.#recorder.count('accident: a move is lost, and its records are recoverable')
      else if (lost)
        this.#recorder.violate(`accident-lost: ${name} lacks ${lost.batch}, although ${lost.promise}`)
      if (missing.length > 0) this.#recorder.count('accident: a log lacks committed records')
      for (const copy of new Set(missing.flatMap(({ holders }) => holders)))
        this.#checkKept(name, copy, missing, isMoveLost)
    }
  }

  get #isMetadataRolledBack(): boolean {
    const { nodes, voters } = this.#rollback
    const sets = voters.get(clusterLogName) ?? []
    return sets.some((set) => set.filter((node) => nodes.includes(node)).length >= majority(set.length))
  }

  #checkKept(name: string, copy: Holding, missing: readonly MissingBatch[], needsCommand: boolean): void {
    const own = missing.filter(({ holders }) => holders.includes(copy))
    // Retention and compaction continue until the copy is set aside, and remove the newest batch last.
    const [newest] = own.sort((a, b) => b.offset - a.offset)
    if (newest === undefined) return
    const machine = this.#cluster.machine(copy.node)
    const path = this.#setAsideOn(copy).find((one) => {
      const { from, batches } = contentsOfCopy(machine, one)
      return batches.has(newest.batch) || newest.offset < from
    })
    const where = `${name} on n${copy.node}`
    if (path === undefined)
      this.#recorder.violate(`accident-destroyed: ${where} has not kept ${newest.batch}`)
    else if (
      this.#cluster.events.some(({ message }) =>
        message.includes(needsCommand ? `lograft log recover ${path}` : path),
      )
    )
      this.#recorder.count('accident: a copy is kept and named')
    else if (this.#isNamedByRecovery(path))
      this.#recorder.count('accident: a copy is kept, and named by the plan of a recovery')
    else this.#recorder.violate(`accident-unnamed: ${where} is kept in ${path}, which no event names`)
  }

  /** A recovery keeps orphans, and renames a damaged copy so that it never expires. Its plan tells how to list both. */
  #isNamedByRecovery(path: string): boolean {
    const { stateChecker, events } = this.#cluster
    const isRenamed = events.some(({ message }) => message.includes(`${path}.damaged`))
    return stateChecker.hasStartedOver && (path.includes('/orphans/') || isRenamed)
  }

  #setAsideOn({ node, quorum }: Holding): string[] {
    const { mount, dataDir } = this.#cluster.machine(node)
    return asideDirectories
      .map((name) => `${dataDir}/${name}`)
      .filter((parent) => mount.stat(parent) !== null)
      .flatMap((parent) => mount.list(parent).map((name) => `${parent}/${name}`))
      .filter((path) => path.includes(`/${quorum}.`))
  }
}
