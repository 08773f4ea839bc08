/**
 * Random schedules of one quorum: messages are delayed, reordered, lost and repeated, members crash and lose
 * what was not durable, and disks are slow. After each step the properties of Raft, figure 3, are checked
 * over all members. At the end the faults stop, and the quorum must commit again.
 */
import assert from 'node:assert/strict'
import type { RaftSettings } from '../../src/raft/options.ts'
import { majority } from '../../src/raft/quorum.ts'
import type { BrokerHeartbeat } from '../../src/replica/outbox.ts'
import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import { BrokerLiveness, type TestMessage } from './broker-liveness.ts'
import { type Disk, type Entry, Member } from './member.ts'

export interface Schedule {
  readonly seed: number
  readonly voters: number
  /** Voters change, and logs are trimmed. */
  readonly changes?: boolean
  /** Proposals are rare, and brokers exchange heartbeats, so that the quorum quiesces. */
  readonly isQuiescent?: boolean
}

export interface Outcome {
  readonly committed: number
  readonly epochs: number
  readonly truncations: number
  /** Memberships that were committed. */
  readonly memberships: number
  /** Images that were installed. */
  readonly installs: number
  readonly messagesInFlightMax: number
  /** Heartbeats and replies with a quiesce promise. */
  readonly quiescePromises: number
}

type MessageInFlight = { to: number; from: number; message: TestMessage; dueMs: number }
type BrokerHeartbeatInFlight = { to: number; from: number; heartbeat: BrokerHeartbeat; dueMs: number }

export class RandomQuorum {
  readonly #random: SeededRandom
  readonly #ids: readonly number[]
  readonly #voters: readonly number[]
  readonly #changes: { voters: number; trim: number }
  #memberships = 0
  #installs = 0
  readonly #settings: RaftSettings
  readonly #faults: { loss: number; repeat: number; crash: number; cut: number; slowDisk: number }
  readonly #disks = new Map<number, Disk>()
  readonly #members = new Map<number, Member>()
  readonly #isQuiescent: boolean
  readonly #liveness = new Map<number, BrokerLiveness>()
  #brokerHeartbeats: BrokerHeartbeatInFlight[] = []
  #quiescePromises = 0
  readonly #cut = new Set<string>()
  readonly #leaders = new Map<number, number>()
  /** The committed entry at each position, and the epoch in which the first member learned of it. */
  readonly #committed = new Map<number, { entry: Entry; inEpoch: number }>()
  readonly #watermarks = new Map<number, number>()
  readonly #truncationsOf = new WeakMap<Member, number>()
  #network: MessageInFlight[] = []
  #nowMs = 0
  #proposals = 0
  #truncations = 0
  #messagesInFlightMax = 0
  #isCalm = false

  constructor(schedule: Schedule) {
    this.#random = new SeededRandom(schedule.seed)
    this.#isQuiescent = schedule.isQuiescent === true
    const others = schedule.changes === true ? 2 : 0
    this.#ids = Array.from({ length: schedule.voters + others }, (_, index) => index + 1)
    this.#voters = this.#ids.slice(0, schedule.voters)
    const random = this.#random
    // Swarm testing: each run has its own faults and limits. Tiny appends find errors that large ones hide
    // . With many faults a quorum never quiesces.
    const share = this.#isQuiescent ? 0.2 : 1
    const toss = (most: number): number => (random.chance(0.6) ? random.float() * most * share : 0)
    this.#faults = {
      loss: toss(0.3),
      repeat: toss(0.2),
      crash: toss(0.02),
      cut: toss(0.02),
      slowDisk: toss(0.9),
    }
    this.#changes =
      schedule.changes === true ? { voters: toss(0.05), trim: toss(0.02) } : { voters: 0, trim: 0 }
    this.#settings = {
      electionTimeoutMs: 150,
      heartbeatMs: 30,
      appendBytesMax: 100,
      inflightBytesMax: pick(random, [1, 10, 1000]),
      inflightAppendsMax: pick(random, [1, 2, 16]),
    }
    this.#appendEntriesMax = pick(random, [1, 2, 16])
    for (const id of this.#ids) {
      this.#disks.set(id, { entries: [], hardState: { epoch: 0, votedFor: -1 } })
      this.#start(id)
    }
  }

  readonly #appendEntriesMax: number

  run(steps: number): Outcome {
    for (let step = 0; step < steps; step++) this.#step()
    this.#repair()
    return {
      committed: Math.max(...this.#watermarks.values()),
      epochs: this.#leaders.size,
      truncations: this.#truncations,
      memberships: this.#memberships,
      installs: this.#installs,
      messagesInFlightMax: this.#messagesInFlightMax,
      quiescePromises: this.#quiescePromises,
    }
  }

  #step(): void {
    const random = this.#random
    this.#nowMs += random.below(8)
    for (const id of this.#ids) {
      const member = this.#members.get(id)
      if (member === undefined) {
        if (this.#isCalm || random.chance(0.05)) this.#start(id)
        continue
      }
      if (!this.#isCalm && random.chance(this.#faults.crash)) {
        this.#crash(id, member)
        continue
      }
      if (this.#isQuiescent && random.chance(0.3)) {
        this.#post(id, member.turn())
        this.#liveness.get(id)?.tick(this.#others(id), this.#nowMs)
      }
      if (random.chance(0.3)) member.raft.step({ type: 'tick', nowMs: this.#nowMs })
      if (member.raft.isReady && member.raft.leader?.acceptsProposals && random.chance(this.#proposes)) {
        member.propose(`p${this.#proposals++}`, 1 + random.below(3))
      }
      if (member.raft.role === 'leader' && random.chance(0.002)) {
        const to = pick(random, this.#ids)
        member.raft.step({ type: 'transferLeadership', to, nowMs: this.#nowMs })
      }
      if (!this.#isCalm && random.chance(this.#changes.voters)) this.#changeVoters(member)
      if (random.chance(this.#changes.trim)) this.#trim(member)
      if (random.chance(0.01)) member.raft.step({ type: 'connectionLost', peer: pick(random, this.#ids) })
      this.#work(id, member)
    }
    if (!this.#isCalm && random.chance(this.#faults.cut)) this.#recut()
    this.#deliver()
    for (const [id, member] of this.#members) this.#check(id, member)
  }

  /** The chance of a proposal in a step. A quorum quiesces only without proposals. */
  get #proposes(): number {
    if (this.#isQuiescent) return Math.floor(this.#nowMs / 1000) % 2 === 0 ? 0.1 : 0.002
    return this.#isCalm ? 0.02 : 0.2
  }

  #others(id: number): number[] {
    return this.#ids.filter((other) => other !== id)
  }

  #changeVoters(member: Member): void {
    const random = this.#random
    const some = this.#ids.filter(() => random.chance(0.5))
    const dice = random.float()
    if (dice < 0.2) member.raft.step({ type: 'cancelVoterChange' })
    else if (dice < 0.4) member.raft.step({ type: 'observers', observers: some, nowMs: this.#nowMs })
    else
      member.raft.step({
        type: 'changeVoters',
        revision: 0,
        voters: some.length > 0 ? some : [pick(random, this.#ids)],
        nowMs: this.#nowMs,
      })
  }

  #trim(member: Member): void {
    const { highWatermark, durablePosition } = member.raft
    const bound = Math.min(highWatermark, durablePosition)
    const ends = member.entries.map(({ at, width }) => at + width).filter((end) => end <= bound)
    if (ends.length > 0) member.trim(pick(this.#random, ends))
  }

  /** Lets the disk and the core of one member work. */
  #work(id: number, member: Member): void {
    const random = this.#random
    this.#post(id, member.turn())
    if (member.wantsInstall && !random.chance(this.#faults.slowDisk)) {
      member.endInstall()
      this.#installs++
    }
    if (member.wantsSync && random.chance(0.5)) member.beginSync()
    if (member.wantsSync && !random.chance(this.#faults.slowDisk)) member.endSync()
    if (member.wantsHardState && !random.chance(this.#faults.slowDisk)) {
      this.#post(id, member.endHardState(this.#nowMs))
    }
    this.#post(id, member.turn())
  }

  #post(from: number, envelopes: readonly { to: number; message: MessageInFlight['message'] }[]): void {
    const random = this.#random
    for (const { to, message } of envelopes) {
      this.#liveness.get(from)?.messageSent(to, message)
      if (this.#cut.has(`${from}->${to}`) || (!this.#isCalm && random.chance(this.#faults.loss))) continue
      const copies = !this.#isCalm && random.chance(this.#faults.repeat) ? 2 : 1
      for (let copy = 0; copy < copies; copy++) {
        const delayMs = random.chance(0.05) && !this.#isCalm ? random.below(300) : random.below(8)
        this.#network.push({ from, to, message, dueMs: this.#nowMs + delayMs })
      }
    }
    this.#messagesInFlightMax = Math.max(this.#messagesInFlightMax, this.#network.length)
  }

  #postBrokerHeartbeat(from: number, to: number, heartbeat: BrokerHeartbeat): void {
    const random = this.#random
    if (this.#cut.has(`${from}->${to}`) || (!this.#isCalm && random.chance(this.#faults.loss))) return
    const delayMs = random.chance(0.05) && !this.#isCalm ? random.below(300) : random.below(8)
    this.#brokerHeartbeats.push({ from, to, heartbeat, dueMs: this.#nowMs + delayMs })
  }

  #deliverBrokerHeartbeats(): void {
    const due = this.#brokerHeartbeats.filter(({ dueMs }) => dueMs <= this.#nowMs)
    this.#brokerHeartbeats = this.#brokerHeartbeats.filter(({ dueMs }) => dueMs > this.#nowMs)
    for (const { from, to, heartbeat } of due) {
      if (this.#cut.has(`${from}->${to}`)) continue
      this.#liveness.get(to)?.receive(from, heartbeat, this.#nowMs)
    }
  }

  #deliver(): void {
    this.#deliverBrokerHeartbeats()
    const due = this.#network.filter(({ dueMs }) => dueMs <= this.#nowMs)
    this.#network = this.#network.filter(({ dueMs }) => dueMs > this.#nowMs)
    while (due.length > 0) {
      const at = this.#random.below(due.length)
      const [{ from, to, message }] = due.splice(at, 1) as [MessageInFlight]
      const member = this.#members.get(to)
      if (member === undefined || this.#cut.has(`${from}->${to}`)) continue
      this.#liveness.get(to)?.messageReceived(from, message)
      member.receive(from, message, this.#nowMs)
      // Else further messages arrive in the same turn.
      if (this.#random.chance(0.7)) this.#work(to, member)
    }
  }

  #recut(): void {
    const random = this.#random
    this.#cut.clear()
    if (random.chance(0.3)) return
    // Isolating leaders finds more errors than random cuts.
    const leader = this.#ids.find((id) => this.#members.get(id)?.raft.role === 'leader')
    if (leader !== undefined && random.chance(0.5)) {
      const reachable = pick(random, this.#ids)
      for (const id of this.#ids) {
        if (id !== leader && id !== reachable) this.#cut.add(`${leader}->${id}`).add(`${id}->${leader}`)
      }
      return
    }
    for (const a of this.#ids) {
      for (const b of this.#ids) if (a !== b && random.chance(0.3)) this.#cut.add(`${a}->${b}`)
    }
  }

  #crash(id: number, member: Member): void {
    const random = this.#random
    const disk = member.disk
    // Any prefix of what was written and not synced may survive.
    const isSame = disk.base === member.base
    const same = disk.entries.findIndex((entry, index) => member.entries[index] !== entry)
    if (isSame && same === -1 && random.chance(0.5)) {
      const kept = random.below(member.entries.length - disk.entries.length + 1)
      disk.entries = member.entries.slice(0, disk.entries.length + kept)
    }
    this.#members.delete(id)
    this.#quiescePromises += this.#liveness.get(id)?.quiescePromises ?? 0
    this.#liveness.delete(id)
    this.#watermarks.delete(id)
  }

  #start(id: number): void {
    const disk = this.#disks.get(id)
    assert.ok(disk !== undefined)
    const liveness = new BrokerLiveness({
      seed: this.#random.below(1_000_000),
      everyMs: this.#settings.heartbeatMs,
      silenceMs: this.#settings.electionTimeoutMs / 2,
      send: (to, heartbeat) => this.#postBrokerHeartbeat(id, to, heartbeat),
    })
    const options = {
      ...(this.#isQuiescent ? { liveness: liveness.liveness, endSession: liveness.endSession } : {}),
      id,
      voters: this.#voters,
      settings: this.#settings,
      random: () => this.#random.float(),
      appendEntriesMax: this.#appendEntriesMax,
    }
    const member = new Member(options, disk, this.#nowMs)
    this.#members.set(id, member)
    if (!this.#isQuiescent) return
    liveness.member = member
    this.#liveness.set(id, liveness)
  }

  #check(id: number, member: Member): void {
    const { raft } = member
    if (raft.truncations > (this.#truncationsOf.get(member) ?? 0)) this.#truncations++
    this.#truncationsOf.set(member, raft.truncations)
    if (raft.role === 'leader') {
      const known = this.#leaders.get(raft.epoch)
      assert.ok(known === undefined || known === id, `election safety: epoch ${raft.epoch}: ${known}, ${id}`)
      if (known === undefined) this.#checkComplete(member)
      this.#leaders.set(raft.epoch, id)
    }
    const before = this.#watermarks.get(id) ?? 0
    assert.ok(raft.highWatermark >= before, 'the high watermark never falls')
    if (raft.highWatermark > before) this.#commit(member, before)
    this.#watermarks.set(id, raft.highWatermark)
  }

  /**
   * Leader completeness: a new leader has everything that earlier epochs have committed.
   * @source Raft 5.4.3
   */
  #checkComplete(member: Member): void {
    const own = new Set(member.entries)
    for (const { entry, inEpoch } of this.#committed.values()) {
      // A candidate of an older epoch may still win, after later epochs have committed. It cannot commit
      // anything.
      if (inEpoch >= member.raft.epoch) continue
      if (entry.at < member.base.start) continue
      assert.ok(own.has(entry), `leader completeness: ${member.id} in epoch ${member.raft.epoch}`)
    }
  }

  #commit(member: Member, from: number): void {
    const { highWatermark, epoch } = member.raft
    for (const entry of member.entries) {
      if (entry.at < from || entry.at >= highWatermark) continue
      const known = this.#committed.get(entry.at)
      if (known !== undefined) {
        assert.equal(entry, known.entry, 'state machine safety: one entry for each committed position')
        continue
      }
      const isOn = (id: number): boolean => {
        const disk = this.#disks.get(id)
        return (
          disk !== undefined && ((disk.base?.start ?? 0) > entry.at || disk.entries.lastIndexOf(entry) !== -1)
        )
      }
      // Of a joint membership, at least the new voters are checked.
      const newest = member.entries.findLast(
        ({ at, membership }) => membership !== undefined && at <= entry.at,
      )
      const voters = newest?.membership?.voters ?? member.base.membership?.voters ?? this.#voters
      const holders = voters.filter(isOn)
      if (entry.membership !== undefined) this.#memberships++
      assert.ok(
        holders.length >= majority(voters.length),
        `durable on a majority when committed: ${entry.at} on ${holders.join(' ')}`,
      )
      this.#committed.set(entry.at, { entry, inEpoch: epoch })
    }
  }

  /** Stops the faults, and checks that the quorum has a leader, commits, and has equal logs. */
  #repair(): void {
    this.#isCalm = true
    this.#cut.clear()
    const before = Math.max(0, ...this.#watermarks.values())
    for (let step = 0; step < 4000; step++) {
      this.#step()
      const leader = [...this.#members.values()].find(({ raft }) => raft.isReady)
      const { membership, isMembershipCommitted } = leader?.raft ?? {
        membership: null,
        isMembershipCommitted: false,
      }
      const isSettled = isMembershipCommitted && membership !== null && membership.outgoing.length === 0
      if (
        this.#members.size < this.#ids.length ||
        membership === null ||
        !(isSettled || membership.position < 0)
      ) {
        assert.ok(step < 3999, 'a repaired quorum has a leader and finishes its change')
        continue
      }
      const members = [...this.#members.values()].filter(({ id }) => membership.voters.includes(id))
      const least = Math.min(...members.map(({ raft }) => raft.highWatermark))
      if (members.length > 0 && least > before) break
      assert.ok(step < 3999, 'a repaired quorum commits again')
    }
    this.#checkMatching()
  }

  /** Log matching: logs with the same epoch at a position are equal up to there.  @source Raft 5.3 */
  #checkMatching(): void {
    const members = [...this.#members.values()]
    for (const a of members) {
      for (const b of members) {
        const from = Math.max(a.base.start, b.base.start)
        const [these, those] = [a, b].map(({ entries }) => entries.filter(({ at }) => at >= from)) as [
          Entry[],
          Entry[],
        ]
        let last = Math.min(these.length, those.length) - 1
        while (last >= 0 && these[last]?.epoch !== those[last]?.epoch) last--
        assert.deepEqual(these.slice(0, last + 1), those.slice(0, last + 1), 'log matching')
        assert.ok(a.end >= a.raft.highWatermark)
      }
    }
  }
}

function pick<T>(random: SeededRandom, from: readonly T[]): T {
  return from[random.below(from.length)] as T
}
