import assert from 'node:assert/strict'
import type { Message } from '../../src/raft/message.ts'
import { BrokerHeartbeats, type LivenessEvent } from '../../src/replica/broker-heartbeats.ts'
import type { BrokerHeartbeat } from '../../src/replica/outbox.ts'
import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import type { Entry, Member } from './member.ts'

export type TestMessage = Message<readonly Entry[]>

interface QuiescePromise {
  readonly session: number
  readonly epoch: number
  readonly role: 'leader' | 'follower'
  readonly peer: number
  /** The send time of the heartbeat that had the promise, or whose reply had it. */
  readonly sentMs: number
}

/**
 * Exchanges broker heartbeats on behalf of one member, and checks that the member keeps its quiesce promises
 * whenever a heartbeat is sent.
 */
export class BrokerLiveness {
  readonly liveness: BrokerHeartbeats
  #promises: QuiescePromise[] = []
  /** By peer and epoch, the send time of the newest heartbeat that has replaced or withdrawn the earlier promises. */
  readonly #supersededMs = new Map<string, number>()
  #session = 0
  #isSessionEnding = false
  #member: Member | null = null
  quiescePromises = 0

  constructor(options: {
    seed: number
    everyMs: number
    silenceMs: number
    send: (to: number, heartbeat: BrokerHeartbeat) => void
  }) {
    this.liveness = new BrokerHeartbeats({
      random: new SeededRandom(options.seed),
      everyMs: options.everyMs,
      silenceMs: options.silenceMs,
      outbox: {
        sendBrokerHeartbeat: (to, heartbeat) => {
          this.#session = heartbeat.session
          this.#check()
          options.send(to, heartbeat)
        },
      },
      listener: this,
    })
  }

  set member(member: Member) {
    this.#member = member
  }

  peers(): Set<number> {
    return new Set(this.#member?.raft.peers)
  }

  stepLiveness(event: LivenessEvent): void {
    if (event.type === 'sessionEnded') {
      this.#isSessionEnding = false
      this.#promises.length = 0
    }
    this.#member?.raft.step(event)
  }

  readonly endSession = (): void => {
    this.#isSessionEnding = true
    this.liveness.endSession()
  }

  tick(peers: readonly number[], nowMs: number): void {
    for (const peer of peers) this.liveness.meet(peer)
    this.liveness.tick(nowMs)
  }

  receive(from: number, heartbeat: BrokerHeartbeat, nowMs: number): void {
    this.liveness.receive(from, heartbeat, nowMs)
  }

  /** Remembers the quiesce promise in a message, if it has one. */
  messageSent(peer: number, message: TestMessage): void {
    if ((message.type !== 'heartbeatRequest' && message.type !== 'heartbeatReply') || message.session === 0)
      return
    const { epoch, session, sentMs } = message
    const role = message.type === 'heartbeatRequest' ? 'leader' : 'follower'
    this.quiescePromises++
    const promise = { session, epoch, role, peer, sentMs } as const
    // A follower may receive a promise and its withdrawal before it sends either reply. The leader ignores the first.
    if (this.#isInForce(promise)) this.#promises.push(promise)
  }

  /** Forgets the promises that a later heartbeat has replaced or withdrawn. */
  messageReceived(peer: number, message: TestMessage): void {
    const supersedes =
      message.type === 'heartbeatReply' || (message.type === 'heartbeatRequest' && message.session === 0)
    if (!supersedes) return
    const key = `${peer} ${message.epoch}`
    this.#supersededMs.set(key, Math.max(this.#supersededMs.get(key) ?? -Infinity, message.sentMs))
    this.#promises = this.#promises.filter((one) => this.#isInForce(one))
  }

  #isInForce({ peer, epoch, sentMs }: QuiescePromise): boolean {
    return sentMs >= (this.#supersededMs.get(`${peer} ${epoch}`) ?? -Infinity)
  }

  /** Checks all promises that were given in the current session. */
  #check(): void {
    const member = this.#member
    if (member === null || this.#isSessionEnding) return
    const { raft } = member
    for (const { session, epoch, role } of this.#promises) {
      if (session !== this.#session) continue
      assert.ok(
        raft.role === role && raft.epoch === epoch,
        `${member.id} promised to be ${role} in epoch ${epoch}, and is ${raft.role} in epoch ${raft.epoch}`,
      )
    }
  }
}
