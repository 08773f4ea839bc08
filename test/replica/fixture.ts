/** The replica host of one broker on a simulated disk and a virtual clock. */
import type { Refused } from '../../src/base/errors.ts'
import type { BrokerEvent } from '../../src/base/event.ts'
import type { Clock, Timer } from '../../src/io/world.ts'
import { FilePool } from '../../src/log/files/file-pool.ts'
import type { Log, LogSettings } from '../../src/log/log.ts'
import { openLog } from '../../src/log/segmented-log.ts'
import { BatchBuilder, readRecords } from '../../src/records/records.ts'
import { batchPositions } from '../../src/records/scan.ts'
import type { BrokerHeartbeat, PeerMessage } from '../../src/replica/outbox.ts'
import type { QuorumMember } from '../../src/replica/quorum-member.ts'
import type { Replica, ReplicaSettings } from '../../src/replica/replica.ts'
import { type HostSettings, ReplicaHost } from '../../src/replica/replica-host.ts'
import { type RequiredFiles, untracked } from '../../src/replica/required-files.ts'
import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import { type DiskFault, type DiskOperation, SimDisk } from '../../src/testkit/world/sim-disk.ts'
import { VirtualClock } from '../../src/testkit/world/virtual-clock.ts'
import { smallSettings } from '../log/fixture.ts'

export const logSettings: LogSettings = { ...smallSettings, segmentBytesMax: 2000 }

export const synced: ReplicaSettings = { flushMessages: 1, flushMs: Infinity, uncommittedBytesMax: 1 << 20 }

const hostSettings: HostSettings = {
  tickMs: 10,
  electionTimeoutMs: 200,
  heartbeatMs: 30,
  syncsInFlightMax: 4,
}

/** A broker that consists of its replica host. */
export class Broker {
  readonly id: number
  readonly clock: VirtualClock
  /** The clock of its process, which can be paused. */
  readonly process: PausableClock
  readonly disk: SimDisk
  readonly events: BrokerEvent[] = []
  readonly #random: SeededRandom
  readonly #send: (from: number, to: number, messages: readonly PeerMessage[]) => void
  readonly #sendBrokerHeartbeat: (from: number, to: number, heartbeat: BrokerHeartbeat) => void
  /** Returns the fault that replaces a disk operation, if any. */
  fault: (operation: DiskOperation) => DiskFault | undefined = () => undefined
  /** Resolves when the device has finished the operation. */
  device: (operation: DiskOperation) => Promise<void> = () => Promise.resolve()
  /** Writes of at least so many bytes run in the thread pool. */
  threadPoolWriteBytesMin = Infinity
  requiredFiles: RequiredFiles = untracked
  /** The number of syncs of segment files. */
  syncs = 0
  host: ReplicaHost
  #files: FilePool
  #life = 0
  /** Changes when the disk is wiped. */

  constructor(
    options: {
      id?: number
      clock?: VirtualClock
      settings?: Partial<HostSettings>
      send?: (from: number, to: number, messages: readonly PeerMessage[]) => void
      sendBrokerHeartbeat?: (from: number, to: number, heartbeat: BrokerHeartbeat) => void
    } = {},
  ) {
    this.id = options.id ?? 1
    this.clock = options.clock ?? new VirtualClock()
    this.process = new PausableClock(this.clock)
    this.#settings = { ...hostSettings, ...options.settings }
    this.#send = options.send ?? (() => {})
    this.#sendBrokerHeartbeat = options.sendBrokerHeartbeat ?? (() => {})
    this.#random = new SeededRandom(this.id)
    this.disk = new SimDisk({
      clock: this.clock,
      canLosePower: true,
      onOperation: (operation) => {
        if (operation.kind === 'sync' && operation.path.endsWith('.log')) this.syncs++
        return this.fault(operation)
      },
      // Opening a log syncs /data while the clock stands still, so a slow device would never finish that.
      device: (operation) => (operation.path === '/data' ? Promise.resolve() : this.device(operation)),
    })
    const mount = this.disk.mount()
    mount.mkdir('/data')
    this.disk.syncAll()
    ;({ host: this.host, files: this.#files } = this.#boot())
  }

  readonly #settings: HostSettings

  #boot() {
    const disk = this.disk.mount()
    const life = ++this.#life
    const host = new ReplicaHost({
      world: { clock: this.process, disk, random: this.#random },
      nodeId: this.id,
      // A killed process sends nothing more.
      outbox: {
        send: (to, messages) => this.#life === life && this.#send(this.id, to, messages),
        sendBrokerHeartbeat: (to, heartbeat) =>
          this.#life === life && this.#sendBrokerHeartbeat(this.id, to, heartbeat),
      },
      settings: this.#settings,
      onEvent: (event) => this.events.push(event),
    })
    return { host, files: new FilePool({ disk, openMax: 64 }) }
  }

  async openLog(name: string): Promise<Log> {
    const disk = this.disk.mount()
    const world = { disk, clock: this.clock }
    const settings = { ...logSettings, threadPoolWriteBytesMin: this.threadPoolWriteBytesMin }
    const files = this.#files
    const log = await openLog({ world, directory: `/data/${name}`, settings, files, isReplicated: true })
    await disk.syncFolder('/data')
    return log
  }

  async open(
    name = 't-0',
    voters: readonly number[] = [this.id],
    settings: Partial<ReplicaSettings> = {},
    hasMachine = false,
  ): Promise<QuorumMember> {
    const log = await this.openLog(name)
    const own = { ...synced, ...settings }
    return await this.host.open({
      name,
      directory: `/data/${name}`,
      log,
      voters,
      requiredFiles: this.requiredFiles,
      hasMachine,
      settings: own,
    })
  }

  /** Kills the process and starts it again. Written data survives, synced or not. */
  kill(): void {
    this.disk.kill()
    ;({ host: this.host, files: this.#files } = this.#boot())
  }

  /** Replaces the disk by an empty one. */
  wipe(name = 't-0'): void {
    this.kill()
    const mount = this.disk.mount()
    for (const file of mount.list(`/data/${name}`)) mount.remove(`/data/${name}/${file}`)
    this.kill()
  }

  /** Kills the process and starts it again. The seed decides which unsynced writes survive. */
  losePower(seed = 1): void {
    this.disk.losePower(new SeededRandom(seed))
    ;({ host: this.host, files: this.#files } = this.#boot())
  }
}

/**
 * The clock of a process that can be paused. Timers that were due meanwhile fire together when the process
 * continues, before it reads its sockets, as in Node.
 */
export class PausableClock implements Clock {
  readonly #clock: VirtualClock
  #isStalled = false
  #late: (() => void)[] = []

  constructor(clock: VirtualClock) {
    this.#clock = clock
  }

  get isPaused(): boolean {
    return this.#isStalled
  }
  now = (): number => this.#clock.now()
  monotonic = (): number => this.#clock.monotonic()
  soon = (callback: () => void): void => this.#clock.soon(callback)

  setTimer(delayMs: number, callback: () => void): Timer {
    return this.#clock.setTimer(delayMs, () => {
      if (this.#isStalled) this.#late.push(callback)
      else callback()
    })
  }

  pause(): void {
    this.#isStalled = true
  }

  resume(): void {
    this.#isStalled = false
    for (const callback of this.#late.splice(0)) callback()
  }
}

/** Holds the syncs of the broker's segment files until they are released. */
export function holdSyncs(broker: Broker) {
  const held: (() => void)[] = []
  broker.device = ({ kind, path }) =>
    kind === 'sync' && path.endsWith('.log')
      ? new Promise((resolve) => held.push(resolve))
      : Promise.resolve()
  return {
    get waiting(): number {
      return held.length
    },
    /** Releases those that wait now, not those that follow. */
    async release(): Promise<void> {
      for (const resolve of held.splice(0)) resolve()
      await broker.clock.advance(0)
    },
  }
}

/** Returns a batch of records with these values. */
export function batchOf(...values: string[]): Buffer {
  const builder = new BatchBuilder({ codec: 'none' })
  for (const value of values) builder.append({ key: null, value: Buffer.from(value), timestamp: 1000 })
  return builder.build()
}

export async function valuesOf(replica: Replica, boundOffset = replica.highWatermark): Promise<string[]> {
  const values: string[] = []
  for (let offset = replica.log.start; offset < boundOffset;) {
    const read = await replica.log.read(offset, { boundOffset, maxBytes: 1 << 20, minOne: true })
    for (const run of read.batches) {
      for (const at of batchPositions(run)) {
        const records = readRecords(run, at, { maxExpandedBytes: 1 << 20 })
        values.push(...records.map(({ value }) => String(value)))
      }
    }
    offset = read.nextOffset
  }
  return values
}

/** The outcome of a proposal. */
export type Fate = 'pending' | 'committed' | string

/** Proposes a batch. Its outcome is appended to `fates` when it is known. */
export function propose(replica: Replica, fates: Fate[], ...values: string[]): number {
  const { endOffset, epoch } = replica.propose(batchOf(...values))
  replica.onCommitted(endOffset, epoch, (refused: Refused | null) => {
    fates.push(refused === null ? `${values[0]} committed` : `${values[0]} ${refused.code}`)
  })
  return endOffset
}
