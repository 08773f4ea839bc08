/**
 * A simulated computer that runs one broker. It has a disk and a clock that may be wrong, and its process may
 * be paused or ended in every way. Every simulated broker of the tests, apart from those of the test kit, runs on one.
 */

import type { BrokerEvent } from '../../src/base/event.ts'
import { Reserve } from '../../src/broker/storage/reserve.ts'
import type { ObjectStore } from '../../src/io/object-store.ts'
import { windowsDisk } from '../../src/io/windows-disk.ts'
import type { Clock, Disk, World } from '../../src/io/world.ts'
import { type RunningBroker, type StartOptions, startBroker } from '../../src/main.ts'
import { simulatedStart } from '../../src/testkit/embedded/simulated-start.ts'
import { PausableQueue } from '../../src/testkit/world/pausable-queue.ts'
import { ProcessClock } from '../../src/testkit/world/process-clock.ts'
import type { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import type { WriteListener } from '../../src/testkit/world/sim-content.ts'
import { type DiskFault, type DiskOperation, SimDisk } from '../../src/testkit/world/sim-disk.ts'
import type { SimNet } from '../../src/testkit/world/sim-net.ts'
import { isDeclared } from './declared-files.ts'
import { HangingDisk } from './hanging-disk.ts'
import { HoldingDisk } from './holding-disk.ts'
import { isPoisoned, PoisonedBuffers } from './poisoned-buffers.ts'
import { type SettingValues, settingsOf } from './settings.ts'

export const port = 9092
export const peerPort = 9093

export interface MachineOptions {
  readonly nodeId: number
  /** That of the node id by default. */
  readonly host?: string
  readonly dataDir?: string
  readonly capacityBytes?: number | undefined
  /** The ids of the brokers that are the initial controllers. */
  readonly voters: readonly number[]
  readonly clock: Clock
  readonly net: SimNet
  readonly random: SeededRandom
  readonly settings: SettingValues
  readonly objectStore?: ObjectStore | undefined
  readonly onEvent: (event: BrokerEvent) => void
  /** Called with each change of the process, for the trace. */
  readonly onStateChange?: (what: string) => void
  /** Called when something is created in the data directory that src/broker/storage/layout.ts lacks. */
  readonly onUndeclaredFile?: (path: string) => void
  /** Called for the bytes that become durable on its disk. */
  readonly onDurable?: WriteListener
  /** Called when the process has ended. */
  readonly onProcessEnd?: () => void
  /** Whether reads, writes and syncs complete without time passing. */
  readonly isDiskInstant?: boolean
  /**
   * Whether only `kill` and `losePower` end the process. What a broker leaves open when it stops or fails then stays
   * open, for a test to find.
   */
  readonly keepsLeaks?: boolean
}

/** What differs in one start. */
export interface StartOverrides extends Partial<Omit<StartOptions, 'world'>> {
  /** Added to the settings of the machine. */
  readonly set?: SettingValues
  readonly world?: Partial<World>
}

export const hostOf = (nodeId: number): string => `n${nodeId}`

export class Machine {
  readonly nodeId: number
  readonly host: string
  readonly dataDir: string
  /** The longest time that the device takes for a sync or a write. */
  syncMaxMs = 4
  /** The newest feature level that the next process supports. */
  featureLevelMax = Infinity
  /** Whether the next process runs on Windows. LOGRAFT_SIM_WINDOWS=1 moves all simulations there. */
  isWindows = process.env.LOGRAFT_SIM_WINDOWS === '1'
  /** Whether the disk of the next process blocks synchronous calls during `hangDisk`, and offers a deadline for them. */
  canHang = false
  /** While it is set, it decides for each synchronous call whether that misses the deadline. It needs `canHang`. */
  isCallLate: (() => boolean) | null = null
  /** Whether another program holds a file. It matters only on Windows. */
  isHeld: (path: string) => boolean = () => false
  /** The disk of the last process, which knows its open files. */
  processDisk: Disk | null = null
  /** The next process starts with `--join` and these brokers, instead of `--voters`. */
  join: readonly number[] = []
  /** Further settings of the next process. */
  settings: SettingValues = {}
  /** When the process went on after its last pause, whose time does not count for elections. */
  resumedMs = -Infinity
  /** Replaces operations of the disk by faults while it is set. */
  onDisk: ((operation: DiskOperation) => DiskFault | undefined) | null = null
  /** As `onDisk`, for defects of the medium, which last while other faults come and go. */
  onMedium: Machine['onDisk'] = null
  /** Called before each start, while the disk is as the last process has left it. */
  onStart: (() => void) | null = null
  /** The paths of the files in which a power loss has ever left garbage. */
  readonly garbledFiles = new Set<string>()
  readonly #options: MachineOptions & Required<Pick<MachineOptions, 'onStateChange'>>
  readonly #wall = { offsetMs: 0 }
  readonly #deviceRandom: SeededRandom
  readonly #device: PausableQueue
  #hang: { readonly blockingShare: number; readonly atEnd: (() => void)[] } | null = null
  #disk: SimDisk
  /** Each start draws other random numbers; otherwise two starts would create the same ids. */
  #starts = 0
  #removals = 0
  #process: ProcessClock | null = null
  #broker: RunningBroker | null = null

  constructor(options: MachineOptions) {
    this.#options = { onStateChange() {}, ...options }
    this.#device = new PausableQueue(options.clock)
    this.nodeId = options.nodeId
    this.host = options.host ?? hostOf(options.nodeId)
    this.dataDir = options.dataDir ?? `/srv/${this.host}/data`
    this.#deviceRandom = options.random.fork('device')
    this.#disk = this.#newDisk()
  }

  /** null unless it serves. */
  get broker(): RunningBroker | null {
    return this.#broker
  }

  get disk(): SimDisk {
    return this.#disk
  }

  /** Whether the broker serves. */
  get isUp(): boolean {
    return this.#broker !== null
  }

  /** A broker that does not serve is not ready. */
  get isReady(): boolean {
    return this.#broker?.readiness().isReady === true
  }

  get isPaused(): boolean {
    return this.#process?.isPaused === true
  }

  /** Whether there is a process, which may still be starting. */
  get isRunning(): boolean {
    return this.#process !== null
  }

  /** The disk, for reading after the process has ended. */
  get mount(): Disk {
    return this.#disk.mount()
  }

  /**
   * Starts a process. Resolves with null when it serves, and with the error when the start fails; never when
   * the process is killed meanwhile.
   */
  async start({ set, world, ...overrides }: StartOverrides = {}): Promise<Error | null> {
    const { clock, net, random, onStateChange, voters, keepsLeaks, objectStore } = this.#options
    this.onStart?.()
    const process = new ProcessClock(clock, this.#wall)
    const isAlive = (): boolean => this.#process === process
    this.#process = process
    net.powerOn(this.host)
    onStateChange(`n${this.nodeId} starts`)
    const ownRandom = random.fork(`start ${++this.#starts}`)
    const options: StartOptions = {
      nodeId: this.nodeId,
      dataDir: this.dataDir,
      host: this.host,
      port,
      advertised: null,
      settings: settingsOf({
        ...this.#options.settings,
        ...this.settings,
        featureLevelMax: this.featureLevelMax,
        ...set,
      }),
      onEvent: (event: BrokerEvent) => {
        if (isAlive()) this.#options.onEvent(event)
      },
      world: {
        clock: process,
        disk: this.#watched(this.#mountForProcess(process)),
        net: net.at(this.host),
        random: ownRandom,
        buffers: new PoisonedBuffers(),
        ...(objectStore !== undefined && { objectStore }),
        ...world,
      },
      voters: (this.join.length > 0 ? [] : voters).map((id) => ({ id, host: hostOf(id), port: peerPort })),
      join: this.join.map((id) => ({ host: hostOf(id), port: peerPort })),
      ...overrides,
    }
    try {
      const broker = await startBroker({ ...(options.world && simulatedStart(options.world)), ...options })
      if (!isAlive()) return await never()
      this.#broker = broker
      if (!keepsLeaks) void broker.retired.then(() => isAlive() && this.kill())
      onStateChange(`n${this.nodeId} serves`)
      return null
    } catch (error) {
      if (!isAlive()) return await never()
      onStateChange(`n${this.nodeId} gives up: ${error instanceof Error ? error.message : String(error)}`)
      if (!keepsLeaks) this.kill()
      if (error instanceof Error) return error
      throw error
    }
  }

  /** Like `start`, but resolves with the broker. @throws the error of the start */
  async serve(overrides?: StartOverrides): Promise<RunningBroker> {
    const error = await this.start(overrides)
    if (error !== null) throw error
    return this.#broker ?? never()
  }

  /**
   * Stops the process as SIGTERM does. Resolves with the number of timers that are still set; never when the
   * process is killed meanwhile.
   */
  async stop(): Promise<number> {
    const [broker, process] = [this.#broker, this.#process]
    if (broker === null || process === null) return 0
    this.#broker = null
    this.#options.onStateChange(`n${this.nodeId} stops`)
    await broker.stop()
    if (this.#process !== process) return await never()
    const left = process.pendingTimers
    if (this.#options.keepsLeaks) return left
    this.#end('killed')
    this.#disk.kill()
    return left
  }

  /** Ends the process as SIGKILL does: the page cache survives, and the system resets its connections. */
  kill(): void {
    if (!this.isRunning) return
    this.#options.onStateChange(`n${this.nodeId} killed`)
    this.#end('killed')
    this.#disk.kill()
  }

  /** Cuts the power: a random part of what was not synced is lost, and the connections stay half-open. */
  losePower(): void {
    this.#options.onStateChange(`n${this.nodeId} without power`)
    this.#end('poweredOff')
    for (const path of this.#disk.losePower(this.#options.random)) this.garbledFiles.add(path)
  }

  /** Pauses the process as SIGSTOP or a stalled event loop does. */
  pause(): void {
    this.#options.onStateChange(`n${this.nodeId} stands still`)
    this.#process?.pause()
    this.#device.pause()
    this.#options.net.pause(this.host)
  }

  /** Resumes the process as SIGCONT does: first its timers run, then the callbacks of disk and network. */
  resume(): void {
    this.#options.onStateChange(`n${this.nodeId} goes on`)
    this.resumedMs = this.#options.clock.monotonic()
    this.#process?.resume()
    this.#device.resume()
    this.#options.net.resume(this.host)
  }

  /**
   * The device completes nothing until the returned function is called.
   * @param blockingShare how many of the synchronous calls need the device: 1 on a frozen file system
   */
  hangDisk(blockingShare: number): () => void {
    const atEnd: (() => void)[] = []
    this.#options.onStateChange(`n${this.nodeId} has a hung disk`)
    this.#hang = { blockingShare, atEnd }
    return () => {
      this.#options.onStateChange(`n${this.nodeId} has a working disk`)
      this.#hang = null
      for (const action of atEnd.splice(0)) action()
    }
  }

  get hasHungDisk(): boolean {
    return this.#hang !== null
  }

  #blockProcess(limitMs: number): void {
    if (this.isPaused) return
    let blocked = this.#process
    const resume = (): void => {
      if (blocked !== null && this.#process === blocked) this.resume()
      blocked = null
    }
    this.pause()
    this.#hang?.atEnd.push(resume)
    if (limitMs < Infinity) this.#options.clock.setTimer(limitMs, resume)
  }

  /** Other programs leave so much of the disk; null: they remove their files. */
  fillDisk(leftBytes: number | null): void {
    this.#disk.fill(leftBytes)
  }

  /** Makes durable what a test has written to the disk. */
  syncDisk(): void {
    this.#disk.syncAll()
  }

  /** The disk space that the broker has set aside for use when the disk is full. */
  get reserveBytes(): number {
    return new Reserve(this.#disk.mount(), this.dataDir).bytes
  }

  get freeBytes(): number {
    return this.#disk.freeBytes()
  }

  /** Sockets take all descriptors but so many; null: they are closed. */
  takeDescriptors(left: number | null): void {
    this.#disk.openFilesMax = left === null ? Infinity : this.#disk.openFiles + left
  }

  /** By how much its wall clock is ahead. */
  get clockErrorMs(): number {
    return this.#wall.offsetMs
  }

  jumpClock(ms: number): void {
    this.#wall.offsetMs += ms
  }

  /**
   * Replaces the disk by an empty one. The process must have ended. Returns a function that puts the old disk
   * back.
   */
  wipeDisk(): () => void {
    const before = this.#disk
    this.#options.onStateChange(`n${this.nodeId} has an empty disk`)
    this.#disk = this.#newDisk()
    return () => {
      this.#options.onStateChange(`n${this.nodeId} has its disk back`)
      this.#disk = before
    }
  }

  /** Copies the data directory. The process must have ended. Returns a function that replaces the disk by the copy. */
  copyDisk(): () => void {
    const [from, copy] = [this.#disk, this.#newDisk()]
    const [source, target] = [from.mount(), copy.mount()]
    const add = (path: string): void => {
      if (source.stat(path)?.isFolder === true) {
        target.mkdir(path)
        for (const name of source.list(path)) add(`${path}/${name}`)
      } else {
        const file = target.open(path, 'create')
        file.write([from.bytesOf(path)], 0)
        file.close()
      }
    }
    add(this.dataDir)
    copy.syncAll()
    return () => {
      this.#options.onStateChange(`n${this.nodeId} has an older copy of its disk`)
      this.#disk = copy
    }
  }

  /** Removes files and directories. The process must have ended. Returns a function that puts them back. */
  remove(paths: readonly string[]): () => void {
    const moves = paths.map((path) => ({ path, aside: `/srv/${this.host}/removed-${this.#removals++}` }))
    this.#options.onStateChange(`n${this.nodeId} loses ${paths.join(' ')}`)
    for (const { path, aside } of moves) this.mount.rename(path, aside)
    this.#disk.syncAll()
    return () => {
      this.#options.onStateChange(`n${this.nodeId} has its files back`)
      for (const { path, aside } of moves) this.mount.rename(aside, path)
      this.#disk.syncAll()
    }
  }

  /** Reports writes of buffers that have gone back to their pool, at once: what follows may never end. */
  #watched(disk: Disk): Disk {
    const check = (buffers: readonly Buffer[], path: string): void => {
      if (buffers.some(isPoisoned)) throw new Error(`n${this.nodeId} writes a released buffer to ${path}`)
    }
    const open = disk.open.bind(disk)
    disk.open = (path, mode) => {
      const file = open(path, mode)
      const [write, writeAsync] = [file.write.bind(file), file.writeAsync.bind(file)]
      file.write = (buffers, position) => {
        check(buffers, path)
        write(buffers, position)
      }
      file.writeAsync = (buffers, position) => writeAsync(buffers, position).then(() => check(buffers, path))
      return file
    }
    return disk
  }

  #mountForProcess(clock: Clock): Disk {
    this.#disk.isWindows = this.isWindows
    const mount = this.#disk.mount()
    this.processDisk = this.isWindows
      ? windowsDisk(new HoldingDisk(mount, (path) => this.isHeld(path)), clock)
      : mount
    if (!this.canHang) return this.processDisk
    return new HangingDisk(this.processDisk, {
      isHung: () => this.#hang !== null,
      blocks: (isRead) =>
        this.#hang !== null && this.#deviceRandom.chance(this.#hang.blockingShare / (isRead ? 4 : 1)),
      block: (limitMs) => this.#blockProcess(limitMs),
      isLate: () => this.isCallLate?.() === true,
    })
  }

  #newDisk(): SimDisk {
    const { clock, capacityBytes, isDiskInstant, dataDir } = this.#options
    const disk = new SimDisk({
      clock: { now: () => clock.now() + this.#wall.offsetMs },
      canLosePower: true,
      onDurable: this.#options.onDurable,
      onOperation: (operation) => this.#operation(operation),
      ...(capacityBytes !== undefined && { capacityBytes }),
      ...(!isDiskInstant && {
        device: (operation: DiskOperation) => this.#deviceTime(operation),
        partialBytes: (bytes: number) => this.#deviceRandom.below(bytes + 1),
      }),
    })
    disk.mount().mkdir(dataDir === undefined ? `/srv/${this.host}` : '/srv')
    disk.syncAll()
    return disk
  }

  #end(how: 'killed' | 'poweredOff'): void {
    this.#process?.end()
    this.#process = null
    this.#broker = null
    this.#device.clear()
    const { net, onProcessEnd } = this.#options
    onProcessEnd?.()
    if (how === 'killed') net.kill(this.host)
    else net.powerOff(this.host)
  }

  #operation(operation: DiskOperation): DiskFault | undefined {
    const { kind, path } = operation
    const isNewName =
      (kind === 'create' || kind === 'mkdir' || kind === 'rename') && path.startsWith(`${this.dataDir}/`)
    if (isNewName && !isDeclared(path.slice(this.dataDir.length + 1))) this.#options.onUndeclaredFile?.(path)
    const fault = this.onDisk?.(operation) ?? this.onMedium?.(operation)
    // Without power the machine sends nothing more, even if the process continues to the end of its turn.
    if (fault === 'powerOff' && !this.#options.keepsLeaks) this.#end('poweredOff')
    return fault
  }

  /** Most reads are answered by the page cache. */
  #deviceTime({ kind }: DiskOperation): Promise<void> {
    const takesMs = (this.#deviceRandom.float() * this.syncMaxMs) / (kind === 'read' ? 50 : 1)
    return new Promise((resolve) => {
      const complete = (): void => this.#device.run(resolve)
      this.#options.clock.setTimer(takesMs, () =>
        this.#hang === null ? complete() : this.#hang.atEnd.push(complete),
      )
    })
  }
}

function never(): Promise<never> {
  return new Promise(() => {})
}
