/**
 * The time as the replicas of a partition agree on it (docs/internals/storage.md#retention). This broker reads the clocks of its
 * neighbors regularly, and continues each reading on its monotonic clock, so a jump of its own wall clock changes none.
 */
import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { brokerOf } from '../../base/member.ts'
import { formatDuration } from '../../base/units.ts'
import type { Settings } from '../../config/settings.ts'
import { BackgroundLoop } from '../../io/background-loop.ts'
import type { World } from '../../io/world.ts'
import { clockCall } from '../../protocol/peer/clock-call.ts'
import { haveSameMembers } from '../../raft/membership.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import { readSavedTime, saveTime } from './clock-file.ts'
import { clockToleranceMs, type Jump, SteadyClock } from './steady-clock.ts'
import { majorityRange, type TimeRange } from './time-range.ts'

export interface AgreedClockOptions {
  readonly nodeId: number
  readonly world: Pick<World, 'clock' | 'disk'>
  readonly dataDir: string
  readonly settings: Settings
  readonly calls: Pick<PeerCalls, 'serve' | 'call'>
  /** The connected brokers with which this one shares a quorum. */
  readonly neighbors: () => readonly number[]
  readonly onEvent: (event: BrokerEvent) => void
}

/** One reading of another broker's clock. It was taken between the monotonic times `sentMs` and `receivedMs`. */
interface Reading {
  readonly wallMs: number
  readonly sentMs: number
  readonly receivedMs: number
  /** By how much that clock was ahead of this one at least; negative if it was behind. */
  readonly skewMs: number
}

/**
 * A cached estimate of the current time, computed from the clocks of several brokers.
 * - `voters` identifies those brokers.
 * - `wallMs` is what the local clock showed when the estimate was computed.
 * - `latestMs` is the estimate: an upper bound for the true time at that moment.
 */
interface ComputedTime {
  readonly voters: readonly number[]
  readonly wallMs: number
  readonly latestMs: number
}

const readingIntervalMs = 2000
/** An older reading has no vote: its broker is gone, and may have had a wrong clock. */
const readingAgeMsMax = 10_000
/** A clock that moves by less than this leaves the deadlines of retention as they are. */
const movedMsMin = 250
const saveIntervalMs = 600_000

export class AgreedClock extends BackgroundLoop {
  /** Called when a clock has moved, has become known, or is no longer known. */
  onChanged: () => void = () => {}
  readonly #options: AgreedClockOptions
  readonly #steady: SteadyClock
  readonly #readings = new Map<number, Reading>()
  /** The neighbors as of the last round. */
  #neighbors: readonly number[] = []
  /** The brokers whose skew has been reported. */
  readonly #skewed = new Set<number>()
  /** Each clock minus the monotonic time, as of the last call of `onChanged`. */
  #offsets: readonly number[] = []
  #reportedJump: Jump | null = null
  /**
   * Caches the time estimates that `appendTime` computes. The cache is cleared when a broker's clock is read again. An
   * estimate depends only on a partition's Raft voters, so the key is the sum of the voters' ids.
   */
  readonly #appendTimes = new Map<number, ComputedTime>()
  #saved = { atMs: -Infinity, offsetMs: 0 }

  constructor(options: AgreedClockOptions) {
    const { world, dataDir, settings, calls } = options
    super(world.clock)
    this.#options = options
    const waitMs = () => settings.get('lograft.clock.jump.wait.ms')
    this.#steady = new SteadyClock(world.clock, waitMs, readSavedTime(world.disk, dataDir))
    calls.serve(clockCall, () => ({ nowMs: Math.round(world.clock.now()) }))
  }

  /** The present by the clocks of these members (base/member.ts), which include this broker if there is only one. */
  rangeOf(voters: readonly number[]): TimeRange {
    const steady = this.#steady.range()
    if (voters.length <= 1) return steady
    const { nodeId, world } = this.#options
    const wallMs = world.clock.now()
    const monotonicMs = world.clock.monotonic()
    const own = { earliestMs: wallMs, latestMs: wallMs }
    if ((world.clock.expiryTime?.() ?? 0) > 0) return own
    const known: TimeRange[] = []
    let latestMs = steady.latestMs
    for (const voter of voters) {
      const id = brokerOf(voter)
      const reading = this.#readings.get(id)
      if (id === nodeId) known.push(own)
      if (reading === undefined) continue
      const range = continued(reading, wallMs, monotonicMs)
      if (monotonicMs - reading.receivedMs <= readingAgeMsMax) known.push(range)
      latestMs = Math.max(latestMs, range.latestMs)
    }
    return majorityRange(known, voters.length) ?? { earliestMs: -Infinity, latestMs }
  }

  /**
   * Returns the timestamp for records appended to a partition, based on the clocks of its voters. For a short while,
   * later calls reuse the result and add the time that has passed on the local clock.
   */
  appendTime(voters: readonly number[]): number {
    const wallMs = this.#options.world.clock.now()
    let key = 0
    for (const voter of voters) key += voter
    const last = this.#appendTimes.get(key)
    const isRecent = last !== undefined && wallMs >= last.wallMs && wallMs < last.wallMs + movedMsMin
    if (isRecent && haveSameMembers(voters, last.voters)) return last.latestMs + wallMs - last.wallMs
    const { latestMs } = this.rangeOf(voters)
    this.#appendTimes.set(key, { voters, wallMs, latestMs })
    return latestMs
  }

  /** By how much the clock of each connected neighbor is ahead of this one, in ms. */
  get skews(): { readonly nodeId: number; readonly skewMs: number }[] {
    return this.#options.neighbors().flatMap((nodeId) => {
      const reading = this.#readings.get(nodeId)
      return reading === undefined ? [] : [{ nodeId, skewMs: reading.skewMs }]
    })
  }

  /** Reads a broker's clock at once, so that it is known before the first election of any quorum with that broker. */
  peerConnected(id: number): void {
    this.scope.spawn(() => this.#read(id))
  }

  /** Reports a jump that is not accepted yet, once. */
  reportJump(): void {
    const { jump } = this.#steady
    if (jump === null || jump === this.#reportedJump) return
    this.#reportedJump = jump
    this.#options.onEvent(jumpEvent(jump, this.#options.settings.get('lograft.clock.jump.wait.ms')))
  }

  protected async runRound(): Promise<void> {
    this.#appendTimes.clear()
    this.#neighbors = this.#options.neighbors()
    // Keep reading a skewed broker that is no neighbor, so that the end of its skew is reported too.
    for (const id of new Set([...this.#neighbors, ...this.#skewed])) this.scope.spawn(() => this.#read(id))
    this.#maybeSave()
    // A long outage is ordinary, so it is reported only if it holds back a deletion.
    if (this.#steady.jump?.isAcrossRestart === false) this.reportJump()
    this.#maybeAnnounce()
    await this.scope.sleep(readingIntervalMs)
  }

  async #read(id: number): Promise<void> {
    const { world, calls } = this.#options
    const [sentMs, sentWallMs] = [world.clock.monotonic(), world.clock.now()]
    let wallMs: number
    try {
      wallMs = (await calls.call(id, clockCall, {})).nowMs
    } catch (error) {
      if (error instanceof Refused) return
      throw error
    }
    if (this.scope.isCancelled || sentMs < (this.#readings.get(id)?.sentMs ?? -Infinity)) return
    const [receivedMs, receivedWallMs] = [world.clock.monotonic(), world.clock.now()]
    const skewMs = Math.max(0, wallMs - receivedWallMs) + Math.min(0, wallMs - sentWallMs)
    this.#readings.set(id, { wallMs, sentMs, receivedMs, skewMs })
    this.#appendTimes.clear()
    this.#reportSkew(id, skewMs)
    this.#maybeAnnounce()
  }

  /** Skew ends only at half the tolerance, so that a clock near the limit is not reported again and again. */
  #reportSkew(id: number, skewMs: number): void {
    const wasSkewed = this.#skewed.has(id)
    const isSkewed = Math.abs(skewMs) > (wasSkewed ? clockToleranceMs / 2 : clockToleranceMs)
    if (isSkewed === wasSkewed) return
    if (isSkewed) this.#skewed.add(id)
    else this.#skewed.delete(id)
    this.#options.onEvent(isSkewed ? skewEvent(id, skewMs) : skewEndedEvent(id))
  }

  #maybeAnnounce(): void {
    const { steadyMs, wallMs } = this.#steady.read()
    const monotonicMs = this.#options.world.clock.monotonic()
    const times = [steadyMs, wallMs]
    for (const id of this.#neighbors) {
      const reading = this.#readings.get(id)
      if (reading !== undefined && monotonicMs - reading.receivedMs <= readingAgeMsMax)
        times.push(continued(reading, wallMs, monotonicMs).earliestMs)
    }
    const offsets = times.map((ms) => ms - monotonicMs)
    const hasMoved = (ms: number, at: number) => Math.abs(ms - (this.#offsets[at] ?? Infinity)) >= movedMsMin
    if (offsets.length === this.#offsets.length && !offsets.some(hasMoved)) return
    this.#offsets = offsets
    this.onChanged()
  }

  /** Saves the time regularly, and when the clock has jumped. The advanced time of the test kit ends with its process. */
  #maybeSave(): void {
    const { world, dataDir } = this.#options
    const time = this.#steady.read()
    const atMs = world.clock.monotonic()
    const offsetMs = time.wallMs - time.steadyMs
    const hasJumped = Math.abs(offsetMs - this.#saved.offsetMs) > clockToleranceMs
    if (!hasJumped && atMs - this.#saved.atMs < saveIntervalMs) return
    this.#saved = { atMs, offsetMs }
    if ((world.clock.expiryTime?.() ?? 0) === 0) this.scope.spawn(() => saveTime(world.disk, dataDir, time))
  }
}

/** What the clock of a reading shows now. If it may show the same as this broker's, it is taken to. */
function continued(reading: Reading, ownMs: number, monotonicMs: number): TimeRange {
  // Wall clocks count whole milliseconds.
  const earliestMs = Math.floor(reading.wallMs + monotonicMs - reading.receivedMs) - 1
  const latestMs = Math.ceil(reading.wallMs + monotonicMs - reading.sentMs) + 1
  return earliestMs <= ownMs && ownMs <= latestMs
    ? { earliestMs: ownMs, latestMs: ownMs }
    : { earliestMs, latestMs }
}

function jumpEvent({ byMs, isAcrossRestart }: Jump, waitMs: number): BrokerEvent {
  const amount = formatDuration(Math.abs(byMs))
  const what = isAcrossRestart
    ? `the clock is ${amount} ${byMs > 0 ? 'later' : 'earlier'} than when this broker last ran`
    : `the clock of this broker has jumped ${byMs > 0 ? 'forward' : 'back'} by ${amount}`
  const message =
    `${what}. Retention of partitions with one replica ignores that for ${formatDuration(waitMs)}. ` +
    'If the clock is wrong, correct it before then. If it is right, lograft.clock.jump.wait.ms=0 ends the wait'
  return { level: 'warn', event: 'clock.jumped', message, byMs }
}

function skewEvent(peer: number, skewMs: number): BrokerEvent {
  const message =
    `the clock of broker ${peer} is ${formatDuration(Math.abs(skewMs))} ${skewMs > 0 ? 'ahead of' : 'behind'} that of ` +
    "this broker. Retention follows the majority of each partition's replicas. Synchronize the clocks"
  return { level: 'warn', event: 'clock.skew', message, peer, skewMs }
}

function skewEndedEvent(peer: number): BrokerEvent {
  const message = `the clock of broker ${peer} agrees with that of this broker again`
  return { level: 'info', event: 'clock.skew.ended', message, peer }
}
