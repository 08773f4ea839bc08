/**
 * Checks both bounds of retention against true time, by looking at all replicas of one partition.
 *
 * - retention-early: no record is deleted sooner than retention.ms after it was sent.
 * - retention-late: retention.ms and the grace after its acknowledgement, no running replica has a segment file with
 *   the record, unless there is a reason. Except for a missing leader, the reasons are judged from outside.
 */
import { segmentsOfBothTiers } from '../../../src/log/retention.ts'
import { logStartOf } from '../../../src/log/state/manifest.ts'
import type { Replica } from '../../../src/replica/replica.ts'
import type { Cluster } from '../cluster.ts'
import type { Recorder } from '../recorder.ts'

/** The record was appended between these true times. */
export interface Written {
  readonly offset: number
  readonly sentMs: number
  readonly acknowledgedMs: number
}

/** How long a deletion may still take after its obstacle has gone. */
const catchUpMs = 2500

/** The delay that docs/retention.md allows. It is not imported, so that a wrong schedule cannot excuse itself. */
const graceMsOf = (retentionMs: number): number => Math.max(5000, retentionMs / 10)

export class RetentionBounds {
  /** By the responses to its producer, no open transaction has a record that was sent before this time. */
  transactionsSinceMs = Infinity
  readonly #cluster: Cluster
  readonly #recorder: Recorder
  readonly #retentionMs: number
  readonly #written: Written[] = []
  /** When each log start was first seen, on any replica. */
  readonly #starts: { readonly offset: number; readonly seenMs: number }[] = []
  /** Until when each reason excuses the partition, or with a node id before it, one replica. */
  readonly #excusedUntilMs = new Map<string, number>()

  constructor(cluster: Cluster, recorder: Recorder, retentionMs: number) {
    this.#cluster = cluster
    this.#recorder = recorder
    this.#retentionMs = retentionMs
  }

  add(record: Written): void {
    this.#written.push(record)
  }

  /** Call it every few milliseconds. */
  look(quorum: string): void {
    const { machines, stateChecker, clock } = this.#cluster
    const nowMs = clock.monotonic()
    const replicas = new Map<number, Replica>()
    for (const { nodeId, isUp } of machines) {
      const open = stateChecker.openReplica(quorum, nodeId)
      if (isUp && typeof open !== 'string') replicas.set(nodeId, open.member)
    }
    const offset = Math.max(0, ...[...replicas.values()].map(({ log }) => logStartOf(log)))
    if (offset > (this.#starts.at(-1)?.offset ?? 0)) this.#starts.push({ offset, seenMs: nowMs })
    this.#noteObstacles(replicas, replicas.get(stateChecker.leaderOf(quorum)?.node ?? -1))
    const dueMs = nowMs - this.#retentionMs - graceMsOf(this.#retentionMs)
    const due = this.#written.findLast(({ acknowledgedMs }) => acknowledgedMs < dueMs)
    if (due !== undefined) for (const [nodeId, replica] of replicas) this.#checkIsGone(due, nodeId, replica)
  }

  /** Call it when all records are known, because one may be deleted before it is acknowledged. */
  checkNoneWasEarly(): void {
    for (const { offset, sentMs } of this.#written) {
      const ageMs = (this.#starts.find((start) => start.offset > offset)?.seenMs ?? Infinity) - sentMs
      if (ageMs < Infinity) this.#recorder.count('retention: records deleted')
      if (ageMs >= this.#retentionMs) continue
      this.#recorder.violate(`retention-early: offset ${offset} was deleted after ${Math.round(ageMs)} ms`)
      return
    }
  }

  #checkIsGone({ offset }: Written, nodeId: number, { log }: Replica): void {
    const files = this.#cluster.machine(nodeId).mount.list(log.directory)
    const firstOffset = Math.min(
      ...files.filter((name) => name.endsWith('.log')).map((name) => Number.parseInt(name, 10)),
      segmentsOfBothTiers(log)[0]?.baseOffset ?? Infinity,
    )
    if (firstOffset > offset) {
      this.#recorder.count('retention: looks on time')
      return
    }
    const nowMs = this.#cluster.clock.monotonic()
    const [reason] =
      [...this.#excusedUntilMs].find(
        ([key, untilMs]) => untilMs >= nowMs && (!/^\d/.test(key) || key.startsWith(`${nodeId} `)),
      ) ?? []
    if (reason === undefined)
      this.#recorder.violate(`retention-late: n${nodeId} keeps offset ${firstOffset} without a reason`)
    else this.#recorder.count(`retention: looks late, ${reason.replace(/^\d+ /, '')}`)
  }

  #noteObstacles(replicas: ReadonlyMap<number, Replica>, leader: Replica | undefined): void {
    const cluster = this.#cluster
    const excuse = (reason: string, forMs = catchUpMs) =>
      this.#excusedUntilMs.set(reason, cluster.clock.monotonic() + forMs)
    const isReachable = (nodeId: number): boolean =>
      replicas.has(nodeId) &&
      !cluster.machine(nodeId).isPaused &&
      !cluster.machine(nodeId).hasHungDisk &&
      (cluster.machines.length === 1 || cluster.isolatedForMs(nodeId) === 0)
    for (const { nodeId } of cluster.machines) if (!isReachable(nodeId)) excuse(`${nodeId} replica offline`)
    const voters = leader?.voters ?? []
    const reachable = voters.filter(isReachable)
    if (leader?.isReady !== true || !isReachable(leader.leaderId) || 2 * reachable.length <= voters.length)
      excuse('no leader')
    // Records that are appended without a majority of right clocks may get too late a time.
    const isRight = (nodeId: number): boolean => cluster.machine(nodeId).clockErrorMs === 0
    if (!voters.every(isRight) && 2 * reachable.filter(isRight).length <= voters.length)
      excuse('clocks', this.#retentionMs + graceMsOf(this.#retentionMs) + catchUpMs)
    if (this.transactionsSinceMs + this.#retentionMs <= cluster.clock.monotonic()) excuse('open transaction')
  }
}
