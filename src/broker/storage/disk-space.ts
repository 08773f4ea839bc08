/**
 * Measures the disk and the logs, and applies what space-plan.ts decides: it resizes the reserve, reports changes of the
 * state, and tells writers their allowance. health/full-disks.ts informs the replicas and the other brokers.
 */
import { Faulted, isDiskFull } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Clock, Disk, Timer, WritePurpose } from '../../io/world.ts'
import type { SharedSpace } from '../../log/shared-space.ts'
import { Reserve, type ReserveFiles } from './reserve.ts'
import type { ReserveSource } from './reserve-disk.ts'
import {
  explainShortage,
  type LogUsage,
  planSpace,
  probeBytesAfterRelease,
  releasableBytes,
  type SpaceFacts,
  type SpacePlan,
  type SpaceSettings,
} from './space-plan.ts'

export interface DiskSpaceOptions {
  readonly clock: Clock
  readonly disk: ReserveFiles & Pick<Disk, 'freeBytes' | 'totalBytes'>
  readonly dataDir: string
  readonly settings: SpaceSettings
  readonly onEvent: (event: BrokerEvent) => void
}

export interface SpaceListener {
  logUsage(): LogUsage
  /** Called at each check after which records are accepted. */
  diskHasSpace(): void
  /** Called at each check that finds the broker out of space. */
  diskLacksSpace(): void
  segmentLimitChanged(): void
}

/** How often the disk is measured. In between, written bytes are subtracted from the last result. */
export const checkMs = 1000
/** The reserve changes synchronously, so that no release overlaps with a write. A step takes less than 1 ms. */
const resizeStepBytes = 524_288
const resizePauseMs = 2
/** What each retry of a write releases besides its size, because a file system needs space for its own metadata. */
const overheads = [16_384, 131_072, 1_048_576]
/** Smaller changes of the disk's size are ignored: on ZFS it fluctuates, and a new size may reconfigure every log. */
const resizeShareMin = 1 / 32

export class DiskSpace implements SharedSpace, ReserveSource {
  readonly #options: DiskSpaceOptions
  readonly #reserve: Reserve
  #facts: SpaceFacts
  #plan: SpacePlan
  /** What this broker has written since the plan was made. */
  #takenBytes = 0
  #appendedBytes = 0
  #isUnknown = false
  #checkTimer: Timer | null = null
  #resizeTimer: Timer | null = null
  #listener: SpaceListener | null = null
  /** Called after each check, and when the disk runs low between two. */
  onChecked: () => void = () => {}

  /** @throws Faulted if the disk's size, its free space or the directory `reserve` cannot be read */
  constructor(options: DiskSpaceOptions) {
    const { disk, dataDir, settings } = options
    this.#options = options
    this.#reserve = new Reserve(disk, dataDir)
    this.#facts = {
      settings,
      previous: 'available',
      previousTarget: this.#reserve.bytes,
      diskBytes: disk.totalBytes(dataDir),
      freeBytes: disk.freeBytes(dataDir),
      logs: null,
      reserveBytes: this.#reserve.bytes,
      probeBytes: null,
      lostBytes: 0,
    }
    this.#plan = planSpace(this.#facts)
    this.#report()
  }

  start(listener: SpaceListener): void {
    this.#listener = listener
    this.refresh()
  }

  stop(): void {
    this.#listener = null
    this.#checkTimer?.cancel()
    this.#resizeTimer?.cancel()
  }

  get plan(): SpacePlan {
    return this.#plan
  }

  get isOutOfSpace(): boolean {
    return this.#plan.state !== 'available'
  }

  /** What has been appended to this broker's logs since it started, including preallocated space. */
  get appendedBytes(): number {
    return this.#appendedBytes
  }

  allowance(purpose: WritePurpose): number {
    const { allowance } = this.#plan
    if (purpose === 'records') return allowance.records
    if (purpose === 'optional') return Math.max(0, allowance.optional - this.#takenBytes)
    if (!this.isOutOfSpace && purpose !== 'rewrite') return allowance[purpose]
    // The last bytes of a disk, and a write as large as a segment, are worth a measurement of their own.
    const logs = purpose === 'upload' || purpose === 'deadLetter' ? this.#logUsage() : this.#facts.logs
    return planSpace(this.#factsWith({ ...this.#measure(), logs })).allowance[purpose]
  }

  take(bytes: number): void {
    this.#appendedBytes += bytes
    this.#takenBytes += bytes
    if (this.#takenBytes <= this.#plan.validBytes) return
    // The unwritten bytes stay those of the last check, because later ones are subtracted from the free space.
    const logs = this.#logUsage()
    this.#replan({
      ...this.#lowestFree(),
      logs: logs && { ...logs, unwrittenBytes: this.#facts.logs?.unwrittenBytes ?? 0 },
    })
    this.#resizeReserve()
    if (this.isOutOfSpace) this.onChecked()
  }

  /** Checks the disk now, and then every `checkMs`. */
  refresh(): void {
    const listener = this.#listener
    if (listener === null) return
    this.#checkTimer?.cancel()
    this.#checkTimer = this.#options.clock.setTimer(checkMs, () => this.refresh())
    this.#replan({ ...this.#measure(), logs: listener.logUsage() })
    this.#resizeReserve()
    if (this.#plan.allowance.records > 0) listener.diskHasSpace()
    if (this.isOutOfSpace) listener.diskLacksSpace()
    this.onChecked()
  }

  retry<Result>(refusal: unknown, purpose: WritePurpose, bytes: number, write: () => Result): Result {
    if (!isDiskFull(refusal)) throw refusal
    const reserve = this.#reserve
    const before = this.#factsWith(this.#measure())
    const floorBytes = reserve.bytes - releasableBytes(before, purpose)
    for (const overhead of overheads) {
      if (!reserve.releaseTo(Math.max(floorBytes, before.reserveBytes - bytes - overhead))) continue
      try {
        const result = write()
        this.#facts = { ...this.#facts, probeBytes: probeBytesAfterRelease(before), lostBytes: 0 }
        // The caller is in the middle of a write, so defer the check that notifies the replicas.
        this.#options.clock.soon(() => {
          if (this.#plan.allowance.records > 0) this.refresh()
        })
        return result
      } catch (error) {
        if (!isDiskFull(error)) throw error
      }
    }
    // A release that was smaller than the write says nothing about the file system.
    const releasedBytes = before.reserveBytes - reserve.bytes
    if (releasedBytes > bytes) this.#facts = { ...this.#facts, lostBytes: before.lostBytes + releasedBytes }
    throw refusal
  }

  createFromReserve(path: string, content: readonly Buffer[]): boolean {
    return this.#reserve.convert(path, content)
  }

  /** Logs a message if the minimum in force is below the configured one. */
  reportCappedMinimum(): void {
    const { settings, dataDir, onEvent } = this.#options
    if (this.#plan.freeBytesMin === settings.freeBytesMin) return
    const message =
      `lograft.disk.free.bytes.min is set to ${settings.freeBytesMin}, but the broker uses ${this.#plan.freeBytesMin}, ` +
      `because the setting is capped at a sixteenth of the disk at ${dataDir}`
    onEvent({ level: 'info', event: 'disk.minimum.capped', message })
  }

  /** A broker cannot see what the others on its disk write between two checks, so it assumes that they write as much. */
  #factsWith(changes: Partial<SpaceFacts>): SpaceFacts {
    const facts = this.#facts
    const freeBytes = facts.freeBytes - this.#takenBytes * facts.settings.brokers
    const { state: previous, reserveTarget: previousTarget } = this.#plan
    return { ...facts, previous, previousTarget, freeBytes, reserveBytes: this.#reserve.bytes, ...changes }
  }

  #replan(changes: Partial<SpaceFacts>): void {
    const { segmentBytesMax } = this.#plan
    this.#facts = this.#factsWith(changes)
    this.#plan = planSpace(this.#facts)
    this.#takenBytes = 0
    this.#report()
    if (this.#plan.segmentBytesMax !== segmentBytesMax) this.#listener?.segmentLimitChanged()
  }

  /** Moves the reserve one step towards the plan, and schedules the next. After a failure, the next check retries. */
  #resizeReserve(): void {
    const reserve = this.#reserve
    const { reserveChange, reserveTarget } = this.#plan
    if (reserveChange === 0 || this.#resizeTimer !== null || this.#listener === null) return
    if (reserveChange < 0) {
      reserve.releaseTo(reserveTarget)
      return
    }
    const bytes = Math.min(resizeStepBytes, reserveChange)
    if (!reserve.grow(bytes)) return
    this.#takenBytes += bytes
    const { probeBytes } = this.#facts
    const isProven = probeBytes !== null && reserve.bytes >= probeBytes
    if (isProven) reserve.releaseTo(reserveTarget)
    this.#replan({ probeBytes: isProven ? null : probeBytes, lostBytes: 0 })
    this.#resizeTimer = this.#options.clock.setTimer(resizePauseMs, () => {
      const { isOutOfSpace } = this
      this.#resizeTimer = null
      this.#replan(this.#lowestFree())
      this.#resizeReserve()
      if (this.isOutOfSpace !== isOutOfSpace) this.refresh()
    })
  }

  #report(): void {
    const { dataDir, onEvent } = this.#options
    const { previous, logs } = this.#facts
    if (this.#plan.state === previous) return
    const freeBytes = Math.max(0, this.#facts.freeBytes - (logs?.unwrittenBytes ?? 0))
    const shortage = explainShortage(this.#plan, freeBytes, dataDir)
    if (shortage === null) {
      const message = `there is enough disk space at ${dataDir} again: records are accepted`
      onEvent({ level: 'info', event: 'disk.room', message })
      return
    }
    if (previous === 'available') {
      const effect = 'Other replicas take over its partitions where they can, and the rest reject records'
      const message = `this broker is out of disk space: ${shortage.cause}. ${effect}. ${shortage.advice}`
      onEvent({ level: 'error', event: 'disk.low', message, freeBytes })
    }
    if (this.#plan.state === 'withheld') {
      const effect = 'Only whole segments can be deleted, and offset commits and config changes may fail'
      const message = `${shortage.cause}. ${effect}. ${shortage.advice}`
      onEvent({ level: 'error', event: 'disk.withheld', message })
    }
  }

  /** The estimate misses the writes of other programs, and a measurement the records that are not written yet. */
  #lowestFree(): Pick<SpaceFacts, 'freeBytes'> {
    return { freeBytes: Math.min(this.#factsWith({}).freeBytes, this.#measure().freeBytes ?? Infinity) }
  }

  #logUsage(): LogUsage | null {
    return this.#listener?.logUsage() ?? null
  }

  /** Returns no facts if the file system cannot report them. Each partition detects a failed disk by itself. */
  #measure(): Partial<SpaceFacts> {
    const { disk, dataDir, onEvent } = this.#options
    try {
      const [freeBytes, diskBytes] = [disk.freeBytes(dataDir), disk.totalBytes(dataDir)]
      const isResized = Math.abs(diskBytes - this.#facts.diskBytes) > resizeShareMin * diskBytes
      this.#isUnknown = false
      return isResized ? { freeBytes, diskBytes } : { freeBytes }
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      const message =
        `the free space at ${dataDir} cannot be read (${error.message}); ` +
        `the broker continues with the last known ${this.#facts.freeBytes} bytes: check the disk`
      if (!this.#isUnknown) onEvent({ level: 'error', event: 'disk.unknown', message })
      this.#isUnknown = true
      return {}
    }
  }
}
