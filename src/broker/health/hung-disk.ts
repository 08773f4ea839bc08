/**
 * Follows a hang of the disk (io/deadline-disk.ts), and reports its course to replica/disk-health.ts. The leaders then
 * resign, which needs no write here, and no controller. The broker first asks its neighbors about their disks, so that
 * nothing moves when all of them hang. If the hang lasts, the broker fences itself (fenced-brokers.ts).
 */
import { Faulted, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Settings } from '../../config/settings.ts'
import type { DeadlineDisk } from '../../io/deadline-disk.ts'
import { TaskScope } from '../../io/task-scope.ts'
import { withTimeout } from '../../io/waiting.ts'
import type { Clock } from '../../io/world.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { DiskHang } from '../../replica/disk-health.ts'
import type { ReplicaHost } from '../../replica/replica-host.ts'
import type { ClusterPeers } from '../cluster/cluster-peers.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import { probeDisk } from './disk-probe.ts'
import type { FencedBrokers } from './fenced-brokers.ts'

export interface HungDiskOptions {
  readonly nodeId: number
  readonly clock: Clock
  /** Absent where the world's disk has no deadline. */
  readonly disk: DeadlineDisk | undefined
  readonly dataDir: string
  readonly settings: Settings
  readonly host: Pick<
    ReplicaHost,
    'neighbors' | 'diskHealth' | 'clientReads' | 'reviewLeaders' | 'resumeWrites'
  >
  readonly peers: Pick<ClusterPeers, 'controllers'>
  readonly fenced: Pick<FencedBrokers, 'announce'>
  readonly calls: Pick<PeerCalls, 'serve' | 'call'>
  /** See `Commands.catchUp`. */
  readonly commands: { catchUp(): Promise<void> }
  readonly onEvent: (event: BrokerEvent) => void
}

/** A write may wait 300 ms for the write-back of a healthy disk. */
const deadlineMsMin = 500
const checkMs = 250
/** In election timeouts: how long the broker keeps its clients, so that it can direct them to the new leaders. */
const handOverTimeouts = 2
/** An attempt to catch up must end before the last announcement of the fence expires. */
const catchUpMsMax = 2000

export class HungDisk {
  readonly #options: HungDiskOptions
  readonly #scope: TaskScope
  /** The neighbors that have yet to respond. */
  readonly #asked = new Set<number>()
  /** The probe that all callers of `#isWorking` share. */
  #probe: Promise<void> | null = null

  constructor(options: HungDiskOptions) {
    const { clock, calls } = options
    this.#options = options
    this.#scope = new TaskScope(clock)
    calls.serve(peerCalls.diskProgress, async () => ({ isWorking: await this.#isWorking() }))
  }

  start(): void {
    const { disk, settings, onEvent } = this.#options
    if (settings.get('lograft.slow.leader.ms') === 0) return
    // The event loop must be back before the followers give up on it.
    const deadlineMs = Math.max(deadlineMsMin, settings.get('lograft.election.timeout.ms') / 2)
    const onFailure = (cause: Error): void => {
      const message =
        `the thread for file calls has failed: ${cause.message}. The event loop makes these calls instead, so a disk ` +
        'that hangs would block this broker. Remove the cause if you can, and restart the broker'
      onEvent({ level: 'warn', event: 'thread.failed', message })
    }
    disk?.start(deadlineMs, () => this.#begin(disk), onFailure)
  }

  close(): void {
    this.#scope.cancel()
  }

  /** An idle disk may hang unnoticed, as a follower's does when its leader can send nothing, so it has to pass a probe. */
  async #isWorking(): Promise<boolean> {
    const { disk, dataDir } = this.#options
    if (disk?.hasWaitLimit !== true) return true
    if (disk.progress === 'working' && !this.#scope.isCancelled) {
      this.#probe ??= probeDisk(disk, dataDir).finally(() => (this.#probe = null))
      await this.#probe
    }
    return disk.progress === 'working'
  }

  #begin(disk: DeadlineDisk): void {
    const { clock, host, onEvent } = this.#options
    const { hang, mayLackMetadata } = host.diskHealth
    if (hang !== null) return
    host.diskHealth.observe({ type: 'missedDeadline', nowMs: clock.monotonic() })
    this.#scope.setTimer(0, () => {
      const message =
        'the disk does not respond: brokers with a working disk take over the partitions that they can, and the rest reject or delay requests. Check the disk'
      onEvent({ level: 'warn', event: 'disk.hung', message })
      // A broker that has not caught up is still following its previous hang.
      if (!mayLackMetadata) void this.#scope.retry(checkMs, () => this.#check(disk))
    })
  }

  /** Resolves with true when the disk responds and the metadata is current. */
  async #check(disk: DeadlineDisk): Promise<boolean> {
    const { host, fenced } = this.#options
    const { diskHealth } = host
    if (diskHealth.hang !== null) {
      if (disk.poll() === 'hung') this.#continueHang(disk, diskHealth.hang)
      else this.#endHang(diskHealth.hang)
    }
    if (!diskHealth.mayLackMetadata) return diskHealth.hang === null
    const { isFenced } = diskHealth
    if (isFenced) fenced.announce(true)
    if (diskHealth.hang === null && (await this.#catchUp())) diskHealth.observe({ type: 'caughtUp' })
    if (diskHealth.mayLackMetadata || this.#scope.isCancelled) return false
    if (isFenced) fenced.announce(false)
    return true
  }

  #continueHang(disk: DeadlineDisk, hang: DiskHang): void {
    const { nodeId, host, peers } = this.#options
    host.clientReads.abandonAll()
    for (const id of new Set([...host.neighbors(), ...peers.controllers()]))
      if (id !== nodeId && !this.#asked.has(id)) void this.#ask(disk, id)
    if (this.#isLeftBehind(hang)) host.diskHealth.observe({ type: 'leftBehind' })
  }

  #endHang({ sinceMs }: DiskHang): void {
    const { clock, host, onEvent } = this.#options
    host.diskHealth.observe({ type: 'responded' })
    host.resumeWrites()
    const message = `the disk responds again, ${Math.round(clock.monotonic() - sinceMs)} ms after it was found hung`
    onEvent({ level: 'info', event: 'disk.hung.ended', message })
  }

  /** Resolves with whether the image has caught up with the active controller in time. */
  async #catchUp(): Promise<boolean> {
    const { clock, commands } = this.#options
    const attempt: Promise<boolean> = commands.catchUp().then(
      () => true,
      (error: unknown) => {
        if (error instanceof Refused || error instanceof Faulted) return false
        throw error
      },
    )
    return await withTimeout(clock, attempt, catchUpMsMax, () => false)
  }

  /** Whether the hand-over has had its time, and the controllers can change the metadata without this broker. */
  #isLeftBehind({ sinceMs, workingPeers }: DiskHang): boolean {
    const { clock, settings, peers } = this.#options
    const controllers = peers.controllers()
    const working = controllers.filter((id) => workingPeers.has(id))
    const handOverMs = handOverTimeouts * settings.get('lograft.election.timeout.ms')
    return clock.monotonic() - sinceMs >= handOverMs && working.length > controllers.length / 2
  }

  async #ask(disk: DeadlineDisk, id: number): Promise<void> {
    const { host, calls } = this.#options
    this.#asked.add(id)
    const { isWorking } = await calls.call(id, peerCalls.diskProgress, {}).catch((error: unknown) => {
      if (!(error instanceof Refused)) throw error
      return { isWorking: false }
    })
    this.#asked.delete(id)
    // Shared storage resumes for all brokers at once, so the response counts only if this disk still hangs.
    if (this.#scope.isCancelled || disk.poll() !== 'hung') return
    const isNew = isWorking && host.diskHealth.hang?.workingPeers.has(id) === false
    host.diskHealth.observe({ type: 'peerChecked', broker: id, isWorking })
    if (isNew) host.reviewLeaders()
  }
}
