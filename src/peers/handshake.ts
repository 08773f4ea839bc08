/**
 * Both sides of the handshake, drawn in protocol/peer/handshake.ts. They do no I/O: they take the frames that
 * arrive and return those to send.
 *
 * A handshake that is refused ends with `HandshakeRefused`. The other broker learns only the reason; the
 * message is for the log of this one.
 */
import { assert } from '../base/assert.ts'
import { Malformed, Reader } from '../base/bytes.ts'
import { frameKinds, peerVersions, prefixBytes } from '../protocol/peer/frame.ts'
import * as wire from '../protocol/peer/handshake.ts'
import {
  type BrokerIdentity,
  type ConnectionKind,
  HandshakeRefused,
  type PeerAddress,
  type RefusalReason,
} from './broker-identity.ts'
import { beginFrame, endFrame, type Frame } from './frames.ts'
import type { LocalPeer } from './local-peer.ts'
import { isProof, proofOf } from './proof.ts'

/** What is known of the other broker when the handshake is complete. */
export interface HandshakeResult {
  readonly identity: BrokerIdentity
  readonly kind: ConnectionKind
  readonly version: number
  /** The largest frame that the other broker accepts. */
  readonly frameBytesMax: number
  /** Where the other broker accepts connections; null when it did not tell. */
  readonly address: PeerAddress | null
}

/** Who has opened a connection, by its own account. */
export type PeerCaller = Pick<HandshakeResult, 'identity' | 'address'>

export interface HandshakeStep {
  readonly send: readonly Frame[]
  /** null until the handshake is complete. */
  readonly result: HandshakeResult | null
}

const waitForMore: HandshakeStep = { send: [], result: null }
const wrongSecret =
  'it does not know the secret of this cluster: lograft.peer.secret.file must hold the same secret on all brokers'

/** The side that has opened the connection. */
export class Dialer {
  readonly #local: LocalPeer
  readonly #to: number
  readonly #kind: ConnectionKind
  readonly #sessionKey: Buffer | undefined
  #hello: Buffer = Buffer.alloc(0)
  #welcome: { head: Buffer; result: HandshakeResult } | null = null

  constructor(local: LocalPeer, to: number, kind: ConnectionKind, sessionKey?: Buffer) {
    this.#sessionKey = sessionKey
    this.#local = local
    this.#to = to
    this.#kind = kind
  }

  hello(): Frame {
    const { identity, address, frameBytesMax } = this.#local
    const writer = beginFrame(frameKinds.hello)
    wire.hello.encode(
      writer,
      {
        ...identity,
        minVersion: peerVersions[0],
        maxVersion: peerVersions[1],
        to: this.#to,
        connectionKind: wire.connectionKinds[this.#kind],
        frameBytesMax,
        nonce: this.#local.nonce(),
        host: address?.host ?? null,
        port: address?.port ?? 0,
      },
      0,
    )
    const frame = endFrame(writer)
    this.#hello = headOf(frame)
    return frame
  }

  /** @throws HandshakeRefused, Malformed */
  receive(head: Buffer): HandshakeStep {
    const reader = new Reader(head)
    const kind = reader.int8('kind of frame')
    if (kind === frameKinds.refusal) throw refusalByPeer(reader)
    const welcome = this.#welcome
    if (welcome === null) {
      if (kind !== frameKinds.welcome) throw new Malformed(`frame ${kind} where a welcome was expected`)
      this.#welcome = { head, result: this.#welcomed(reader) }
      return waitForMore
    }
    if (kind !== frameKinds.proof) throw new Malformed(`frame ${kind} where a proof was expected`)
    const secret = this.#local.key
    checkProof(this.#local, reader, proofOf(secret, 'acceptor', this.#hello, welcome.head, this.#sessionKey))
    const proof = proofFrame(
      this.#local,
      proofOf(secret, 'dialer', this.#hello, welcome.head, this.#sessionKey),
    )
    return { send: [proof], result: welcome.result }
  }

  #welcomed(reader: Reader): HandshakeResult {
    const welcome = wire.welcome.decode(reader, 0)
    reader.expectEnd('welcome')
    const { nodeId, version, frameBytesMax } = welcome
    if (nodeId !== this.#to && this.#to !== wire.anyNode) {
      throw new HandshakeRefused(
        'address',
        `node ${nodeId} responds at the address of node ${this.#to}: check the addresses in --voters`,
      )
    }
    if (version < peerVersions[0] || version > peerVersions[1]) throw wrongVersion(version, version)
    const identity = identityOf(welcome)
    this.#local.check(identity, this.#kind)
    return { identity, kind: this.#kind, version, frameBytesMax, address: null }
  }
}

/** The side that has accepted the connection. */
export class Acceptor {
  readonly #local: LocalPeer
  readonly #sessionKey: Buffer | undefined
  #greeted: { result: HandshakeResult; hello: Buffer; welcome: Buffer } | null = null
  /** null until a hello for this broker has arrived. It is not authenticated before the handshake is complete. */
  caller: PeerCaller | null = null

  constructor(local: LocalPeer, sessionKey?: Buffer) {
    this.#sessionKey = sessionKey
    this.#local = local
  }

  /** @throws HandshakeRefused, Malformed */
  receive(head: Buffer): HandshakeStep {
    const reader = new Reader(head)
    const kind = reader.int8('kind of frame')
    if (kind === frameKinds.refusal) throw refusalByPeer(reader)
    const greeted = this.#greeted
    if (greeted === null) {
      if (kind !== frameKinds.hello) throw new Malformed(`frame ${kind} where a hello was expected`)
      return this.#greet(reader, head)
    }
    if (kind !== frameKinds.proof) throw new Malformed(`frame ${kind} where a proof was expected`)
    const secret = this.#local.key
    checkProof(
      this.#local,
      reader,
      proofOf(secret, 'dialer', greeted.hello, greeted.welcome, this.#sessionKey),
    )
    return { send: [], result: greeted.result }
  }

  #greet(reader: Reader, helloHead: Buffer): HandshakeStep {
    const local = this.#local
    const hello = wire.hello.decode(reader, 0)
    reader.expectEnd('hello')
    const version = Math.min(hello.maxVersion, peerVersions[1])
    if (version < Math.max(hello.minVersion, peerVersions[0])) {
      throw wrongVersion(hello.minVersion, hello.maxVersion)
    }
    const { identity } = local
    const kind = connectionKindOf(hello.connectionKind)
    if (hello.to !== identity.nodeId && kind !== 'admission') {
      throw new HandshakeRefused(
        'address',
        `node ${hello.nodeId} expects node ${hello.to}, and this is ${identity.nodeId}: ` +
          'check the addresses in --voters',
      )
    }
    const peer = identityOf(hello)
    const { frameBytesMax, host, port } = hello
    const address = host === null ? null : { host, port }
    this.caller = { identity: peer, address }
    local.checkCaller(peer, address, kind)
    const writer = beginFrame(frameKinds.welcome)
    wire.welcome.encode(
      writer,
      {
        ...identity,
        version,
        frameBytesMax: local.frameBytesMax,
        nonce: local.nonce(),
        acceptsForwarded: true,
      },
      0,
    )
    const frame = endFrame(writer)
    const welcome = headOf(frame)
    const result = { identity: peer, kind, version, frameBytesMax, address }
    this.#greeted = { result, hello: helloHead, welcome }
    return {
      send: [
        frame,
        proofFrame(this.#local, proofOf(local.key, 'acceptor', helloHead, welcome, this.#sessionKey)),
      ],
      result: null,
    }
  }
}

function identityOf(sent: BrokerIdentity): BrokerIdentity {
  const { nodeId, clusterId, diskId, diskEpoch, recoveries, recoveryId, runId = '', level, maxLevel } = sent
  return { nodeId, clusterId, diskId, diskEpoch, recoveries, recoveryId, runId, level, maxLevel }
}

export function refusalFrame({ reason }: HandshakeRefused): Frame {
  const writer = beginFrame(frameKinds.refusal)
  wire.refusal.encode(writer, { reason: wire.refusalReasons[reason] }, 0)
  return endFrame(writer)
}

function proofFrame({ secretMode }: LocalPeer, own: Buffer): Frame {
  // In mode 'allow', send the empty proof: a peer that has no secret yet accepts no other.
  const proof = secretMode === 'allow' ? Buffer.alloc(0) : own
  const writer = beginFrame(frameKinds.proof)
  wire.proof.encode(writer, { proof }, 0)
  return endFrame(writer)
}

function checkProof({ secretMode }: LocalPeer, reader: Reader, expected: Buffer): void {
  const { proof } = wire.proof.decode(reader, 0)
  if (secretMode !== 'require' && proof.length === 0) return
  if (!isProof(proof, expected)) throw new HandshakeRefused('secret', wrongSecret)
}

function connectionKindOf(number: number): ConnectionKind {
  if (number === wire.connectionKinds.control) return 'control'
  if (number === wire.connectionKinds.data) return 'data'
  if (number === wire.connectionKinds.forwarded) return 'forwarded'
  if (number === wire.connectionKinds.admission) return 'admission'
  throw new Malformed(`a connection of unknown kind ${number}`)
}

function headOf(frame: Frame): Buffer {
  const [head] = frame.pieces
  assert(head !== undefined, 'a frame begins with its head')
  return head.subarray(prefixBytes)
}

function wrongVersion(min: number, max: number): HandshakeRefused {
  const [ownMin, ownMax] = peerVersions
  return new HandshakeRefused(
    'version',
    `it supports versions ${min} to ${max} of the peer protocol, ` +
      `and this broker ${ownMin} to ${ownMax}: upgrade the older one`,
  )
}

const refusalsByPeer: { readonly [R in RefusalReason]: string } = {
  version:
    'its release and that of this broker have no protocol version or feature level in common: upgrade the older one',
  cluster:
    'it belongs to a different cluster, or is empty and waits for the one in its lograft.cluster.id: check --voters, that setting and the volumes on both',
  node: 'it has the node id of this broker: give each broker an id of its own',
  disk: 'it knows this broker with a different disk, with newer data, or from before a recovery of the cluster',
  address: 'it is not the broker that should be at this address: check the addresses in --voters',
  secret: 'it has a different secret: lograft.peer.secret.file must hold the same secret on all brokers',
  contested: 'it is checking whether the previous process of this broker has ended',
  duplicate:
    'it is connected to a different process with the node id of this broker: stop the one that is a copy',
}

function refusalByPeer(reader: Reader): HandshakeRefused {
  const { reason: number } = wire.refusal.decode(reader, 0)
  const reasons = Object.keys(refusalsByPeer) as RefusalReason[]
  const reason = reasons.find((name) => wire.refusalReasons[name] === number)
  if (reason === undefined) throw new Malformed(`a rejection with the unknown reason code ${number}`)
  return new HandshakeRefused(reason, refusalsByPeer[reason], true)
}
