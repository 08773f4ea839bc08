/**
 * A small driver of the core, with its log in memory and a "disk" that holds what was synced. Nothing happens
 * by itself: golden conversations and random schedules decide when.
 */
import assert from 'node:assert/strict'
import type { EpochStart } from '../../src/raft/log-state.ts'
import type { PlacedMembership } from '../../src/raft/membership.ts'
import type { Envelope, InstallRequest, Message } from '../../src/raft/message.ts'
import type { PeerLiveness, RaftSettings } from '../../src/raft/options.ts'
import { Raft } from '../../src/raft/raft.ts'
import type { ChunkRequest, HardState, Operation, Ready } from '../../src/raft/ready.ts'
import { describeMembership } from './describe.ts'

/** An entry of the Raft log: a batch of records, or a control entry, which begins an epoch or changes the voters. */
export interface Entry {
  readonly at: number
  /** The number of log positions that the entry takes: one per record of a batch, or 1 for a control entry. */
  readonly width: number
  readonly epoch: number
  /** The entry's name in tests. A leader's first entry in its epoch is named 'E'. */
  readonly label: string
  /** The new membership, if the entry changes the voters. */
  readonly membership?: PlacedMembership
}

/** Where a log begins, and what its image says about the part before. */
export interface Base {
  readonly start: number
  readonly epoch: number
  readonly membership: PlacedMembership | null
}

export interface Disk {
  base?: Base
  entries: readonly Entry[]
  hardState: HardState
}

export interface MemberOptions {
  readonly id: number
  readonly voters: readonly number[]
  readonly settings: RaftSettings
  readonly random: () => number
  /** Small numbers let random schedules divide a log at every position. */
  readonly appendEntriesMax: number
  readonly liveness?: PeerLiveness
  readonly mayLoseCommitted?: boolean
  /** The member cannot keep its quiesce promise. */
  readonly endSession?: () => void
  /** Gets a line for everything that happens. */
  readonly onLine?: (line: string) => void
}

/** What a sync that has begun will make durable. */
type Sync = { entries: readonly Entry[]; base: Base; truncations: number }

const everything: Base = { start: 0, epoch: 0, membership: null }
const chunkBytes = 4
const imageBytes = 6

function membershipsIn(entries: readonly Entry[]): PlacedMembership[] {
  return entries.flatMap(({ membership }) => (membership === undefined ? [] : [membership]))
}

export function endOf(entries: readonly Entry[]): number {
  const last = entries.at(-1)
  return last === undefined ? 0 : last.at + last.width
}

export class Member {
  readonly id: number
  readonly disk: Disk
  readonly raft: Raft<readonly Entry[]>
  entries: Entry[]
  base: Base
  /** The node that this node has voted for, even if the vote is not durable yet. */
  votedFor: number
  #announced: Pick<Ready<unknown>, 'status' | 'highWatermark'>
  /** The image that is being received. */
  #image = { position: -1, received: 0 }
  /** The request that delivered the last chunk of a Raft snapshot. It is kept until the snapshot is installed. */
  #install: InstallRequest | null = null
  readonly #options: MemberOptions
  #sync: Sync | null = null
  #hardState: HardState | null = null
  #messagesAfterHardState: Envelope<readonly Entry[]>[] = []
  #lastRole = ''
  #nowMs: number

  /** Starts from what the disk holds. */
  constructor(options: MemberOptions, disk: Disk, nowMs: number) {
    this.#options = options
    this.id = options.id
    this.#nowMs = nowMs
    this.disk = disk
    this.entries = [...disk.entries]
    this.base = disk.base ?? everything
    const { start, epoch: startEpoch, membership } = this.base
    const initial = { voters: options.voters, outgoing: [], revision: 0, position: -1 }
    const epochs: EpochStart[] = []
    for (const { epoch, at } of this.entries) {
      if (epoch !== (epochs.at(-1)?.epoch ?? this.base.epoch)) epochs.push({ epoch, from: at })
    }
    this.raft = new Raft({
      id: options.id,
      memberships: [membership ?? initial, ...membershipsIn(this.entries)],
      membershipsIn,
      hardState: disk.hardState,
      log: { start, startEpoch, end: this.end, durable: this.end, epochs },
      settings: options.settings,
      random: options.random,
      ...(options.liveness === undefined ? {} : { liveness: options.liveness }),
      ...(options.mayLoseCommitted === undefined ? {} : { mayLoseCommitted: options.mayLoseCommitted }),
      nowMs,
    })
    this.votedFor = disk.hardState.votedFor
    this.#announced = { status: null, highWatermark: start }
  }

  get end(): number {
    return this.entries.length === 0 ? this.base.start : endOf(this.entries)
  }
  get wantsInstall(): boolean {
    return this.#install !== null
  }

  /** Removes committed entries, whose state an image has. */
  trim(position: number): void {
    const at = this.entries.findIndex((entry) => entry.at >= position)
    const gone = this.entries.slice(0, at < 0 ? this.entries.length : at)
    const epoch = gone.at(-1)?.epoch ?? this.base.epoch
    const newest = membershipsIn(gone).at(-1) ?? this.base.membership
    this.base = { start: position, epoch, membership: newest }
    this.entries = this.entries.slice(gone.length)
    this.raft.step({ type: 'trimmed', position })
    this.#print(`log: begins at ${position}`)
  }

  /** The complete image replaces the log durably. */
  endInstall(): void {
    const install = this.#install
    assert.ok(install !== null, 'an image is complete')
    this.#install = null
    const { position, positionEpoch, membership } = install
    this.base = { start: position, epoch: positionEpoch, membership }
    this.entries = []
    this.disk.base = this.base
    this.disk.entries = []
    this.#sync = null
    this.#print(`log: begins anew at ${position}`)
    this.raft.step({ type: 'reset', position, positionEpoch, membership })
  }

  get wantsSync(): boolean {
    if (this.#install !== null) return false
    return this.#sync !== null || this.entries.length !== this.disk.entries.length || !this.#isDiskCurrent()
  }
  get wantsHardState(): boolean {
    return this.#hardState !== null
  }

  /** On the leader: appends a batch of `records` records. */
  propose(label: string, records: number): void {
    if (this.raft.leader?.needsEpochStart) {
      this.#apply({ type: 'epochStart', epoch: this.raft.epoch, leaderId: this.id })
      this.raft.step({ type: 'proposed', count: 1 })
    }
    this.entries.push({ at: this.end, width: records, epoch: this.raft.epoch, label })
    this.raft.step({ type: 'proposed', count: records })
  }

  /** Does what the core asks. Returns the messages that may be sent now. */
  turn(): Envelope<readonly Entry[]>[] {
    const leaving: Envelope<readonly Entry[]>[] = []
    for (;;) {
      const ready = this.raft.ready()
      this.#checkAnnounced(ready)
      for (const operation of ready.operations) this.#apply(operation)
      this.#printRole()
      if (ready.hardState !== null) {
        this.#hardState = ready.hardState
        this.votedFor = ready.hardState.votedFor
        this.#print(`hardState: epoch ${ready.hardState.epoch} for ${ready.hardState.votedFor}`)
      }
      leaving.push(...ready.messages)
      this.#messagesAfterHardState.push(...ready.messagesAfterHardState)
      for (const notice of ready.notices) {
        if (notice.type === 'promiseBroken') {
          this.#options.endSession?.()
          this.#print('must end its session')
        } else if (notice.type === 'leadershipConfirmed') this.#print(`confirmed ${notice.readIndexId}`)
        else if (notice.type === 'chunkDue') leaving.push(this.#chunkFor(notice))
        else if (notice.type === 'chunkReceived') this.#take(notice.request, leaving)
      }
      for (const { to, from, epoch } of ready.reads) {
        const first = this.entries.findIndex(({ at }) => at === from)
        assert.ok(first >= 0, 'a read begins at an entry')
        const entries = this.entries.slice(first, first + this.#options.appendEntriesMax)
        const until = endOf(entries)
        this.raft.step({ type: 'read', to, from, until, bytes: until - from, entries, epoch })
      }
      if (ready.reads.length === 0) break
    }
    assert.equal(this.end, this.raft.endPosition, 'the core and the log end at the same position')
    if (this.#hardState !== null) return leaving
    return leaving.concat(this.#takeMessagesAfterHardState())
  }

  receive(from: number, message: Message<readonly Entry[]>, nowMs: number): void {
    this.#nowMs = nowMs
    this.raft.step({ type: 'receive', from, message, nowMs })
  }

  /** The sync covers what the log holds now. */
  beginSync(): void {
    this.#sync ??= { entries: [...this.entries], base: this.base, truncations: this.raft.truncations }
  }

  /** Ends the sync that has begun, or a new one. */
  endSync(): void {
    this.beginSync()
    const { entries, base, truncations } = this.#sync as Sync
    this.#sync = null
    // A truncation reaches the disk sooner or later; here it does at once.
    const isTruncated = truncations !== this.raft.truncations
    const kept = isTruncated ? this.disk.entries.filter((entry) => this.entries.includes(entry)) : entries
    this.disk.base = this.base
    this.disk.entries = kept.filter(({ at }) => at >= this.base.start)
    const position = Math.max(base.start, endOf(entries))
    this.raft.step({ type: 'logDurable', position, truncations })
  }

  /** Makes the pending hard state durable. Returns the messages that waited for it. */
  endHardState(nowMs: number): Envelope<readonly Entry[]>[] {
    if (this.#hardState === null) return []
    const { epoch } = this.#hardState
    this.disk.hardState = this.#hardState
    this.#hardState = null
    this.raft.step({ type: 'hardStateDurable', epoch, nowMs })
    return this.#takeMessagesAfterHardState()
  }

  /** Checks that the Raft core announces every change of its status and high watermark in a `Ready` value. */
  #checkAnnounced({ status, highWatermark }: Ready<unknown>): void {
    const before = this.#announced
    this.#announced = {
      status: status ?? before.status,
      highWatermark: highWatermark < 0 ? before.highWatermark : highWatermark,
    }
    assert.deepEqual(this.#announced, { status: this.raft.status, highWatermark: this.raft.highWatermark })
  }

  #takeMessagesAfterHardState(): Envelope<readonly Entry[]>[] {
    const messages = this.#messagesAfterHardState
    this.#messagesAfterHardState = []
    return messages
  }

  #chunkFor({ to, position, received, epoch }: ChunkRequest): Envelope<readonly Entry[]> {
    const { base } = this
    const at = position === base.start ? received : 0
    const initial = { voters: this.#options.voters, outgoing: [], revision: 0, position: -1 }
    return {
      to,
      message: {
        type: 'installRequest',
        epoch,
        position: base.start,
        positionEpoch: base.epoch,
        offset: base.start,
        start: base.start,
        membership: base.membership ?? initial,
        size: imageBytes,
        crc: 0,
        at,
        chunk: Buffer.alloc(Math.min(chunkBytes, imageBytes - at)),
      },
    }
  }

  #take(chunk: InstallRequest, leaving: Envelope<readonly Entry[]>[]): void {
    if (this.#image.position !== chunk.position) this.#image = { position: chunk.position, received: 0 }
    const image = this.#image
    if (chunk.at === image.received) image.received += chunk.chunk.length
    const { position, received } = image
    const { leaderId, epoch } = this.raft
    if (received < chunk.size) {
      leaving.push({ to: leaderId, message: { type: 'installReply', epoch, position, received } })
      return
    }
    this.#image = { position: -1, received: 0 }
    this.#install = chunk
    this.#print(`image at ${position} is whole`)
    this.raft.step({ type: 'installing', nowMs: this.#nowMs })
  }

  #apply(operation: Operation<readonly Entry[]>): void {
    switch (operation.type) {
      case 'truncate': {
        this.entries = this.entries.filter(({ at }) => at < operation.position)
        assert.equal(this.end, operation.position, 'a truncation lies between entries')
        this.#print(`log: cut at ${operation.position}`)
        break
      }
      case 'append': {
        const fresh = operation.entries.filter(({ at }) => at >= operation.from)
        assert.equal(fresh[0]?.at, this.end, 'an append continues the log')
        this.entries.push(...fresh)
        this.#print(`log: ${describeEntries(fresh)}`)
        break
      }
      case 'epochStart': {
        const controlEntry = { at: this.end, width: 1, epoch: operation.epoch, label: 'E' }
        this.entries.push(controlEntry)
        this.#print(`log: ${describeEntries([controlEntry])}`)
        break
      }
      case 'voters': {
        const { voters, outgoing } = operation
        const at = this.end
        const membership = { voters, outgoing, revision: 0, position: at }
        const controlEntry = {
          at,
          width: 1,
          epoch: this.raft.epoch,
          label: describeMembership(membership),
          membership,
        }
        this.entries.push(controlEntry)
        this.#print(`log: ${describeEntries([controlEntry])}`)
      }
    }
  }

  #isDiskCurrent(): boolean {
    return this.disk.entries.at(-1) === this.entries.at(-1)
  }

  #printRole(): void {
    const { role, epoch, isReady, highWatermark } = this.raft
    const state = `${role}${isReady ? ', ready' : ''}, epoch ${epoch}, hw ${highWatermark}`
    if (state === this.#lastRole) return
    this.#lastRole = state
    this.#print(state)
  }

  #print(line: string): void {
    this.#options.onLine?.(`${this.id} ${line}`)
  }
}

/** `2:b*3@1`: at position 2 a batch of three records, of epoch 1. */
export function describeEntries(entries: readonly Entry[]): string {
  return entries
    .map(({ at, width, epoch, label }) => `${at}:${label}${width > 1 ? `*${width}` : ''}@${epoch}`)
    .join(' ')
}
