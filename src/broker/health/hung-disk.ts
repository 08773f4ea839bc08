/**
 * Gives this broker's partitions away while its disk hangs (io/deadline-disk.ts). That needs no write here, and no
 * controller. The broker first asks its neighbors about their disks, so that nothing moves when all of them hang.
 * If the hang lasts, the broker fences itself (fenced-brokers.ts).
 */
import { Faulted, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Settings } from '../../config/settings.ts'
import type { DeadlineDisk } from '../../io/deadline-disk.ts'
import { TaskScope } from '../../io/task-scope.ts'
import { withTimeout } from '../../io/waiting.ts'
import type { Clock } from '../../io/world.ts'
import { UnsupportedCall } from '../../peers/unsupported-call.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { ReplicaHost } from '../../replica/replica-host.ts'
import type { ClusterPeers } from '../cluster/cluster-peers.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { FencedBrokers } from './fenced-brokers.ts'

export interface HungDiskOptions {
  readonly nodeId: number
  readonly clock: Clock
  /** Absent where the world's disk has no deadline. */
  readonly disk: DeadlineDisk | undefined
  readonly settings: Settings
  readonly host: Pick<ReplicaHost, 'neighbors' | 'hasSlowDisk' | 'diskHang' | 'clientReads' | 'reviewLeaders'>
  readonly peers: Pick<ClusterPeers, 'controllers'>
  readonly fenced: Pick<FencedBrokers, 'has' | 'announce'>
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

  constructor(options: HungDiskOptions) {
    const { clock, disk, calls } = options
    this.#options = options
    this.#scope = new TaskScope(clock)
    calls.serve(peerCalls.diskProgress, () => ({ isWorking: (disk?.progress ?? 'working') === 'working' }))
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

  #begin(disk: DeadlineDisk): void {
    const { clock, host, onEvent } = this.#options
    if (host.diskHang !== null) return
    const sinceMs = clock.monotonic()
    host.diskHang = { sinceMs, workingPeers: new Set() }
    this.#scope.setTimer(0, () => {
      const message =
        'the disk does not respond: brokers with a working disk take over the partitions that they can, and the rest reject or delay requests. Check the disk'
      onEvent({ level: 'warn', event: 'disk.hung', message })
      this.#check(disk, sinceMs)
    })
  }

  #check(disk: DeadlineDisk, sinceMs: number): void {
    const { nodeId, clock, host, peers, fenced, onEvent } = this.#options
    if (disk.progress !== 'hung') {
      host.diskHang = null
      const message = `the disk responds again, ${Math.round(clock.monotonic() - sinceMs)} ms after it was found hung`
      onEvent({ level: 'info', event: 'disk.hung.ended', message })
      return
    }
    host.clientReads.abandonAll()
    for (const id of new Set([...host.neighbors(), ...peers.controllers()]))
      if (id !== nodeId && !this.#asked.has(id)) void this.#ask(disk, id)
    this.#scope.setTimer(checkMs, () => this.#check(disk, sinceMs))
    if (!fenced.has(nodeId) && this.#isLeftBehind(sinceMs)) void this.#fence()
  }

  /** Keeps the broker fenced until its disk responds and it has applied the metadata that it has missed. */
  async #fence(): Promise<void> {
    const { host, fenced } = this.#options
    fenced.announce(true)
    const isCurrent = host.diskHang === null && (await this.#catchUp())
    if (this.#scope.isCancelled) return
    if (isCurrent) fenced.announce(false)
    else this.#scope.setTimer(checkMs, () => void this.#fence())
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
  #isLeftBehind(sinceMs: number): boolean {
    const { clock, settings, host, peers } = this.#options
    const controllers = peers.controllers()
    const working = controllers.filter((id) => host.diskHang?.workingPeers.has(id))
    const handOverMs = handOverTimeouts * settings.get('lograft.election.timeout.ms')
    return clock.monotonic() - sinceMs >= handOverMs && working.length > controllers.length / 2
  }

  async #ask(disk: DeadlineDisk, id: number): Promise<void> {
    const { host, calls } = this.#options
    this.#asked.add(id)
    const { isWorking } = await calls.call(id, peerCalls.diskProgress, {}).catch((error: unknown) => {
      if (!(error instanceof Refused)) throw error
      // An older release does not know the call, but a hung disk would soon stop it from responding.
      return { isWorking: error instanceof UnsupportedCall }
    })
    this.#asked.delete(id)
    const peers = host.diskHang?.workingPeers
    if (peers === undefined || disk.progress !== 'hung' || this.#scope.isCancelled) return
    // A broker with a slow disk is suspect, so it gets no partition back before it has been well for a while.
    host.hasSlowDisk ||= isWorking
    if (!isWorking) peers.delete(id)
    else if (!peers.has(id)) {
      peers.add(id)
      host.reviewLeaders()
    }
  }
}
