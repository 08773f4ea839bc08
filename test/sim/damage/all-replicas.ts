/**
 * Damages all replicas of the clients' topics at once, in waves and among other faults, but never the last intact copy of
 * a record. Every file must become intact and every record readable, unless no copy can be used (unusable-copies.ts). An
 * operator helps only where an election needs a replica that cannot tell where its log ended. The later phases compare
 * what clients read, and what each replica holds, with what was written.
 */
import { verify } from '../../../src/log/recovery/verify.ts'
import type { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import type { DiskFault, DiskOperation } from '../../../src/testkit/world/sim-disk.ts'
import type { Machine } from '../../support/machine.ts'
import { ClusterClient } from '../cluster-client.ts'
import { pick, sleep } from '../context.ts'
import { OnCall } from '../life-cycle/on-call.ts'
import { boundsOf, type Placement, placements } from '../workloads/probes.ts'
import { readBelow } from '../workloads/readers.ts'
import { type DamageWavesPlan, lateCleanerBackoffMs } from './configs.ts'
import { damageAt, Media, overlap, type StoredBatch } from './media.ts'
import type { DamageParts } from './unfinished-replacements.ts'
import { type ReplicaFiles, whyNoCopyIsUsable } from './unusable-copies.ts'

interface LostReplica {
  readonly quorum: string
  readonly node: number
}

/** How long the clients continue after the last wave, which lets the scrubber find it under load. */
const aftermathMs = 1200
/** A hole that lasts this long will stay. It is less than the time after which any check reports it. */
const repairMsMax = 25_000

/** The path of a segment without its suffix, which its index and its copies share. */
const stemOf = (path: string): string | undefined => /^.*\/\d{20}/.exec(path)?.[0]

const quorumOf = ({ topicId, partition }: Placement): string => `${topicId}-${partition}`

type Parent = 'partitions' | 'damaged'

function directoriesOf({ disk, dataDir }: Machine, quorum: string, parent: Parent): string[] {
  const path = `${dataDir}/${parent}`
  const names = disk.find(path) === null ? [] : disk.mount().list(path)
  return names.filter((name) => `${name}.`.startsWith(`${quorum}.`)).map((name) => `${path}/${name}`)
}

export class DamageWaves {
  readonly #parts: DamageParts
  readonly #plan: DamageWavesPlan
  readonly #random: SeededRandom
  readonly #media = new Media()
  /** The stems of the damaged segments whose repair a power loss will interrupt. */
  readonly #traps = new Set<string | undefined>()
  readonly #faults: Promise<void>[] = []
  /** The replicas whose ends damage has hidden, by quorum and broker. */
  readonly #hiddenEnds = new Set<string>()

  constructor(parts: DamageParts, plan: DamageWavesPlan) {
    this.#parts = parts
    this.#plan = plan
    this.#random = parts.context.random.fork('damage')
  }

  async run(): Promise<void> {
    const { context, cluster, injector, phases } = this.#parts
    const client = new ClusterClient(context, 'reader after the repair')
    const placed = (await placements(client, 1))?.filter(({ topic }) => !topic.startsWith('__'))
    if (placed === undefined) throw new Error('the placements are unknown')
    for (const machine of cluster.machines) {
      machine.onMedium = (operation) => this.#onMedium(machine, operation)
      machine.onStart = () => this.#findHiddenEnds(machine, placed, 'partitions')
    }
    const startMs = context.clock.monotonic()
    this.#faults.push(injector.run(this.#plan.faults, startMs))
    for (const atMs of this.#plan.wavesAtMs) {
      await sleep(context, startMs + atMs - context.clock.monotonic())
      for (const placement of placed) this.#damagePartition(placement, atMs)
      // A broker that has started opens its logs only once it has joined the cluster.
      for (const machine of cluster.machines)
        if (!machine.isUp) this.#findHiddenEnds(machine, placed, 'partitions')
    }
    await sleep(context, aftermathMs)
    this.#traps.clear()
    await Promise.all(this.#faults)
    context.isStopping = true
    await phases.allServe()
    const lost = this.#replicasWithHiddenEnd(placed)
    for (const { quorum, node } of lost) {
      injector.losses.addReplica(quorum, node)
      cluster.stateChecker.damagedEnds.add(quorum)
    }
    for (const fault of this.#plan.faults) if (fault.kind === 'wipeDisk') injector.losses.addDisk(fault.node)
    const watch = context.clock.setTimer(repairMsMax, () => this.#endIfNoCopyIsUsable(placed))
    if (lost.length > 0) await new OnCall({ ...this.#parts, expectsAllRecords: true }).run()
    await phases.eventually('the repair of the damage', () => this.#notRepaired())
    watch.cancel()
    for (const tp of context.partitions) {
      await phases.eventually('the repaired records', async () => {
        const bounds = await boundsOf(context, tp)
        return typeof bounds === 'string'
          ? bounds
          : await readBelow(context, client, 'repaired', tp, bounds.end)
      })
    }
    client.close()
    // A replica that is copied again leaves the voters meanwhile, and the next phase stops a minority for good.
    await phases.settle()
    // A value that has returned shows only when its tombstone is removed, which waits for every replica's compaction.
    if (this.#plan.lateCleaners.length > 0) await sleep(context, 2 * lateCleanerBackoffMs)
  }

  #damagePartition(placement: Placement, atMs: number): void {
    const { machines } = this.#parts.cluster
    const copies = new Map(machines.map((machine) => [machine, this.#committedBatches(machine, placement)]))
    const keepers = machines.filter(({ nodeId }) => !this.#mayLoseReplica(nodeId, placement, atMs))
    for (let place = 0; place < this.#plan.places; place++) {
      for (const [machine, own] of copies) {
        const elsewhere = keepers.flatMap((other) => (other === machine ? [] : (copies.get(other) ?? [])))
        const hit = this.#damageReplica(machine, own, elsewhere)
        copies.set(
          machine,
          own.filter((one) => !hit.includes(one)),
        )
      }
    }
  }

  /** Returns the batches that it has hit; none if the drawn place has a record that is not intact `elsewhere`. */
  #damageReplica(machine: Machine, own: StoredBatch[], elsewhere: StoredBatch[]): StoredBatch[] {
    const [random, { recorder }, last] = [this.#random, this.#parts.context, own.at(-1)]
    if (last === undefined) return []
    const target = pick(random.chance(0.25) ? own.slice(-8) : own, random)
    const { segment } = target
    const damage = damageAt(target, pick(this.#plan.kinds, random), random)
    const hit = own.filter((one) => one.segment === segment && overlap(one, damage))
    const isActive = segment.nextBaseOffset === undefined
    // Nothing tells whether the bytes after the committed batches have a copy, or will ever have one.
    if (segment === last.segment && damage.to >= last.to + Number(!damage.kind.endsWith('Sector'))) return []
    if (!hit.every((one) => isCovered(one, elsewhere))) return []
    this.#media.damage(machine.disk, segment, damage, random)
    for (const { offset } of hit)
      this.#parts.cluster.stateChecker.damagedBatches.add(`${segment.directory} ${offset}`)
    if (!isActive && random.chance(this.#plan.powerLossChance)) this.#traps.add(stemOf(segment.path))
    recorder.count(`damage: ${damage.kind}`)
    recorder.count(
      `damage: ${isActive ? 'active' : 'closed'} segment, broker ${machine.isRunning ? 'up' : 'down'}`,
    )
    recorder.trace(
      `damage: ${damage.kind} in bytes ${damage.from} to ${damage.to} of ${segment.path}, offsets ${hit[0]?.offset} to ${hit.at(-1)?.endOffset}`,
    )
    return hit
  }

  /** Returns the intact batches of a replica that neither an election nor a power loss may take from it. */
  #committedBatches({ nodeId, disk }: Machine, { topicId, partition }: Placement): StoredBatch[] {
    const replicas = this.#parts.cluster.stateChecker.replicasOn(nodeId)
    const replica = replicas.find(({ member }) => member.name === `${topicId}-${partition}`)
    if (replica === undefined || disk.find(replica.member.log.directory) === null) return []
    const { log } = replica.member
    const end = Math.min(replica.highWatermark, log.offsetAt(log.durablePosition))
    return this.#media.intactBatches(disk, log.directory).filter(({ endOffset }) => endOffset <= end)
  }

  /**
   * A replica may have the last copy of a record before it is moved, because the move has to copy that record. That does
   * not help if the disk of the new copy is wiped.
   */
  #mayLoseReplica(node: number, { topic }: Placement, atMs: number): boolean {
    const { faults } = this.#plan
    const isWiped = (id: number): boolean =>
      faults.some((fault) => fault.kind === 'wipeDisk' && fault.node === id)
    const mayMoveAway = faults.some(
      (fault) =>
        fault.kind === 'reassign' &&
        fault.partition === topic &&
        !fault.replicas.includes(node) &&
        (fault.atMs <= atMs || fault.replicas.some(isWiped)),
    )
    return isWiped(node) || mayMoveAway
  }

  /** Returns the replicas that a start had to set aside, because their votes could elect a leader that lacks records. */
  #replicasWithHiddenEnd(placed: readonly Placement[]): LostReplica[] {
    return this.#parts.cluster.machines.flatMap((machine) => {
      const node = machine.nodeId
      machine.onStart = null
      this.#findHiddenEnds(machine, placed, 'damaged')
      return placed
        .map(quorumOf)
        .filter((quorum) => this.#hiddenEnds.has(`${quorum} ${node}`))
        .filter((quorum) => directoriesOf(machine, quorum, 'damaged').length > 0)
        .map((quorum) => ({ quorum, node }))
    })
  }

  /** A kept copy need not show what its start has seen, because the write-ahead log may have overwritten the damage. */
  #findHiddenEnds(machine: Machine, placed: readonly Placement[], parent: Parent): void {
    for (const quorum of placed.map(quorumOf))
      if (directoriesOf(machine, quorum, parent).some((path) => this.#media.hidesEnd(machine.disk, path)))
        this.#hiddenEnds.add(`${quorum} ${machine.nodeId}`)
  }

  #onMedium({ nodeId: node, disk }: Machine, operation: DiskOperation): DiskFault | undefined {
    if (operation.kind === 'write' && this.#traps.delete(stemOf(operation.path))) {
      const operations = 1 + this.#random.below(12)
      this.#faults.push(
        this.#parts.injector.run([{ kind: 'losePowerAt', atMs: 0, node, operations, downMs: 50 }], 0),
      )
    }
    return this.#media.failsWithEio(disk, operation) ? { code: 'EIO' } : undefined
  }

  #endIfNoCopyIsUsable(placed: readonly Placement[]): void {
    const { cluster, context } = this.#parts
    for (const quorum of placed.map(quorumOf)) {
      const reason = whyNoCopyIsUsable(cluster.machines.flatMap((machine) => this.#filesOn(machine, quorum)))
      if (reason !== null) context.recorder.endAtLimit(`damage: no usable copy, because of ${reason}`)
    }
  }

  #filesOn(machine: Machine, quorum: string): ReplicaFiles[] {
    const { disk } = machine
    return (['partitions', 'damaged'] as const).flatMap((parent) =>
      directoriesOf(machine, quorum, parent).map((directory) => ({
        disk,
        directory,
        isKept: parent === 'damaged',
        intact: this.#media.intactBatches(disk, directory),
      })),
    )
  }

  async #notRepaired(): Promise<string | null> {
    const { machines } = this.#parts.cluster
    for (const { disk, dataDir } of machines) {
      const damage = this.#media.firstDamage(disk, `${dataDir}/partitions`)
      if (damage !== null) return damage
    }
    for (const { mount: disk, dataDir } of machines) {
      const { findings } = await verify({ disk, path: `${dataDir}/partitions`, expandedBytesMax: 1 << 20 })
      if (findings[0] !== undefined) return `log verify reports ${findings[0].path}: ${findings[0].detail}`
    }
    return null
  }
}

/** Compaction merges empty batches, so copies are compared by their offsets. */
function isCovered({ offset, endOffset }: StoredBatch, others: readonly StoredBatch[]): boolean {
  for (let next = offset; next < endOffset;) {
    const copy = others.find((other) => other.offset <= next && next < other.endOffset)
    if (copy === undefined) return false
    next = copy.endOffset
  }
  return true
}
