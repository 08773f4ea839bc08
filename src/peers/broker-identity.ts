/** Who a broker says it is in a handshake, and why another may refuse it. */
import { Faulted } from '../base/errors.ts'
import type * as wire from '../protocol/peer/handshake.ts'

export type RefusalReason = keyof typeof wire.refusalReasons
export type ConnectionKind = keyof typeof wire.connectionKinds

export class HandshakeRefused extends Faulted {
  override name = 'HandshakeRefused'
  readonly reason: RefusalReason
  readonly explanation: string
  /** True when the other broker refused this one, and false when this one refused the other. */
  readonly isByPeer: boolean

  /** @param explanation says what is wrong with the other broker, which it calls 'it', and what to do */
  constructor(reason: RefusalReason, explanation: string, isByPeer = false) {
    super('net', explanation)
    this.reason = reason
    this.explanation = explanation
    this.isByPeer = isByPeer
  }

  /** null for a contested run, which is part of an ordinary restart and needs no operator. */
  get asFault(): this | null {
    return this.reason === 'contested' ? null : this
  }
}

export const isVersionRefusal = (error: unknown): boolean =>
  error instanceof HandshakeRefused && error.reason === 'version'

export interface BrokerIdentity {
  readonly nodeId: number
  /** Differs for each run of the broker (peer-runs.ts). */
  readonly runId?: string
  readonly clusterId: string
  readonly diskId: string
  /** Rises with each start of the broker and with each new disk, so an older copy of a disk has a lower one. */
  readonly diskEpoch: number
  /** How often `lograft cluster recover` has rebuilt the cluster, and the id of the last recovery. */
  readonly recoveries: number
  readonly recoveryId: string
  /** The feature level of the broker's cluster, as far as it knows. */
  readonly level: number
  /** The highest feature level that the broker supports. */
  readonly maxLevel: number
}

export interface PeerAddress {
  readonly host: string
  readonly port: number
}

export const isSameAddress = (a: PeerAddress, b: PeerAddress): boolean =>
  a.host === b.host && a.port === b.port
