/**
 * One heartbeat between two brokers on behalf of all quiescent quorums that they share. Every heartbeat
 * interval a broker sends its `session`, the time of sending, and the newest such time that it has received
 * from the other, to each broker that one of its members leads or follows.
 *
 * A session guarantees this: while it lasts, every member of this broker that has given a quiesce promise in
 * it keeps the promise: "I lead this epoch", or "I follow you in this epoch" (see raft/heartbeats.ts). A
 * member that cannot keep its promise any more, for whatever reason, ends the session of the whole broker,
 * and a process that starts begins a new one. So one broker heartbeat counts as a heartbeat, or a reply, of
 * every quiescent quorum, and no list of them is kept.
 *
 * The session of a peer is *up* while its heartbeats arrive, and ours get replies, within half an election
 * timeout. When it goes down the members learn when the peer was last heard, and continue with timeouts of
 * their own from there, with time enough left.
 */
import type { Random } from '../io/world.ts'
import type { Event } from '../raft/event.ts'
import type { PeerLiveness } from '../raft/options.ts'
import type { LogEntries } from './log-entries.ts'
import type { BrokerHeartbeat, Outbox } from './outbox.ts'

/** Events whose only effect is to move the deadline of a member's next tick. */
export type LivenessEvent = Extract<
  Event<LogEntries>,
  { type: 'peerSessionUp' | 'peerSessionDown' | 'connectionRefused' | 'sessionEnded' }
>

/** All members of this broker. `ReplicaHost` implements it. */
export interface LivenessListener {
  stepLiveness(event: LivenessEvent): void
  /** The brokers that a member leads or follows. */
  peers(): ReadonlySet<number>
}

export interface BrokerHeartbeatsOptions {
  readonly random: Random
  /** The interval between two heartbeats. */
  readonly everyMs: number
  /** The session of a peer is down after this time without a heartbeat, or without a reply to ours. */
  readonly silenceMs: number
  readonly outbox: Pick<Outbox, 'sendBrokerHeartbeat'>
  readonly listener: LivenessListener
}

/** Times are of this broker's clock, except `echoMs`. */
interface Peer {
  session: number
  /** When its last heartbeat arrived. */
  heardMs: number
  /** The send time of the newest of our heartbeats that the peer has replied to. */
  contactMs: number
  isSessionUp: boolean
  /** The newest `sentMs` received from the peer, which our heartbeats echo. */
  echoMs: number
}

/** How often the heartbeats end to brokers that no member leads or follows any more. */
const pruneIntervalMs = 30_000
const sessionMax = 0xffff_ffff

export class BrokerHeartbeats implements PeerLiveness {
  readonly #options: BrokerHeartbeatsOptions
  readonly #peers = new Map<number, Peer>()
  #session: number
  #isSessionEnding = false
  #sentMs = -Infinity
  #prunedMs = -Infinity

  constructor(options: BrokerHeartbeatsOptions) {
    this.#options = options
    this.#session = 1 + Math.floor(options.random.float() * (sessionMax - 1))
  }

  /** When the last heartbeats were sent. */
  get sentMs(): number {
    return this.#sentMs
  }

  get hasPeers(): boolean {
    return this.#peers.size > 0
  }

  /**
   * The session in which a quiesce promise may be given to `peer`; 0: none may, because no
   * heartbeats would confirm it.
   */
  sessionWith(peer: number): number {
    return !this.#isSessionEnding && this.#peers.get(peer)?.isSessionUp === true ? this.#session : 0
  }

  /** The send time of the newest heartbeat that the peer has replied to; -Infinity: never. */
  contactMs(peer: number): number {
    return this.#peers.get(peer)?.contactMs ?? -Infinity
  }

  isUnreachable(peer: number, nowMs: number): boolean {
    const known = this.#peers.get(peer)
    return known !== undefined && !known.isSessionUp && nowMs - known.heardMs >= 2 * this.#options.silenceMs
  }

  /** Whether the heartbeats of `peer` confirm a quiesce promise that it gave in `session`. */
  keeps(peer: number, session: number): boolean {
    const known = this.#peers.get(peer)
    return known?.isSessionUp === true && known.session === session
  }

  /** Starts heartbeats to `peer`. Called when a message is sent to it. */
  meet(peer: number): void {
    if (this.#peers.has(peer)) return
    this.#peers.set(peer, {
      session: 0,
      heardMs: -Infinity,
      contactMs: -Infinity,
      isSessionUp: false,
      echoMs: -1,
    })
  }

  receive(from: number, { session, sentMs, echoMs }: BrokerHeartbeat, nowMs: number): void {
    const peer = this.#peers.get(from)
    // Ignore a peer to which no message was sent: no quorum depends on its heartbeats.
    if (peer === undefined) return
    if (session !== peer.session) {
      this.#sessionDown(from, peer)
      peer.session = session
      peer.echoMs = -1
    }
    peer.heardMs = nowMs
    peer.echoMs = Math.max(peer.echoMs, sentMs)
    // Ignore an echo from the future: it belongs to an earlier process of this broker, whose clock was ahead.
    if (echoMs <= nowMs) peer.contactMs = Math.max(peer.contactMs, echoMs)
    if (peer.isSessionUp || !this.#isHeard(peer, nowMs)) return
    peer.isSessionUp = true
    this.#options.listener.stepLiveness({ type: 'peerSessionUp', peer: from, session })
  }

  /**
   * Ends this broker's session if a member has asked for it, sends due heartbeats, and finds
   * peers that have gone silent.
   */
  tick(nowMs: number): void {
    if (this.#isSessionEnding) this.#startSession()
    if (nowMs - this.#prunedMs >= pruneIntervalMs) this.#prune(nowMs)
    const isDue = nowMs >= this.#sentMs + this.#options.everyMs
    if (isDue) this.#sentMs = nowMs
    for (const [id, peer] of this.#peers) {
      if (peer.isSessionUp && !this.#isHeard(peer, nowMs)) this.#sessionDown(id, peer)
      if (isDue) {
        const heartbeat = { session: this.#session, sentMs: nowMs, echoMs: peer.echoMs }
        this.#options.outbox.sendBrokerHeartbeat?.(id, heartbeat)
      }
    }
  }

  /** Ends the session, and so all quiesce promises, at the next tick. Called when a member cannot keep its promise. */
  endSession(): void {
    this.#isSessionEnding = true
  }

  #startSession(): void {
    this.#isSessionEnding = false
    this.#session = (this.#session % sessionMax) + 1
    this.#sentMs = -Infinity
    this.#options.listener.stepLiveness({ type: 'sessionEnded' })
  }

  /** No promise is lost with a pruned peer, because promises are made only between a leader and its followers. */
  #prune(nowMs: number): void {
    this.#prunedMs = nowMs
    const needed = this.#options.listener.peers()
    for (const id of this.#peers.keys()) if (!needed.has(id)) this.#peers.delete(id)
  }

  #isHeard({ heardMs, contactMs }: Peer, nowMs: number): boolean {
    return nowMs - Math.min(heardMs, contactMs) < this.#options.silenceMs
  }

  #sessionDown(id: number, peer: Peer): void {
    if (!peer.isSessionUp) return
    peer.isSessionUp = false
    const { heardMs, contactMs } = peer
    this.#options.listener.stepLiveness({ type: 'peerSessionDown', peer: id, heardMs, contactMs })
  }
}
