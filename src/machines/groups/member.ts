/** A member of a group. Members are immutable values: a change makes a new one. */
import type { Token } from '../machine.ts'
import { isSameMetadata, type MemberMetadata, MetadataPool, noMetadata, splitMetadata } from './metadata.ts'

export interface Member extends Offer {
  readonly id: string
  /** Set by the client of a static member (KIP-345); else null. */
  readonly instanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly assignment: Buffer
  /**
   * The token of its parked request: a join while the group prepares a rebalance, a sync while it
   * completes one; else null.
   */
  readonly waiting: Token | null
  /**
   * True until its first join has a reply. It cannot send heartbeats until then, so only a timeout detects that its
   * client is gone (KAFKA-7610).
   */
  readonly isNew: boolean
}

/** What a member declares with every join. */
export interface Offer<Bytes = MemberMetadata> {
  readonly sessionTimeoutMs: number
  readonly rebalanceTimeoutMs: number
  /** The supported protocols, the preferred one first. */
  readonly protocols: readonly Protocol<Bytes>[]
}

export interface Protocol<Bytes = MemberMetadata> {
  readonly name: string
  /** The client's own bytes, which the coordinator passes on unchanged. */
  readonly metadata: Bytes
}

export const noAssignment = Buffer.alloc(0)

/** Converts the offer of a request. @param others the members with which it shares its metadata */
export function offerOf(
  { sessionTimeoutMs, rebalanceTimeoutMs, protocols }: Offer<Buffer>,
  others: Iterable<Pick<Offer, 'protocols'>>,
): Offer {
  const parsed = protocols.map(({ name, metadata }) => ({ name, metadata: splitMetadata(metadata) }))
  return { sessionTimeoutMs, rebalanceTimeoutMs, protocols: shareProtocols(parsed, others) }
}

export function shareProtocols(
  protocols: readonly Protocol[],
  others: Iterable<Pick<Offer, 'protocols'>>,
): Protocol[] {
  const pool = new MetadataPool()
  for (const other of others) for (const { metadata } of other.protocols) pool.share(metadata)
  return protocols.map(({ name, metadata }) => ({ name, metadata: pool.share(metadata) }))
}

/** The metadata is empty when the member does not support the protocol. */
export function metadataOf(member: Member, protocol: string | null): MemberMetadata {
  return member.protocols.find(({ name }) => name === protocol)?.metadata ?? noMetadata
}

/** Whether the member declared the same protocols before, with the same bytes and in the same order. */
export function offersTheSame(member: Member, protocols: readonly Protocol[]): boolean {
  return (
    member.protocols.length === protocols.length &&
    member.protocols.every(({ name, metadata }, index) => {
      const other = protocols[index]
      return other !== undefined && other.name === name && isSameMetadata(other.metadata, metadata)
    })
  )
}

/**
 * A member whose request is parked cannot send heartbeats and is taken to be alive,
 * except a new one (see `isNew`).
 */
export function isExcusedFromHeartbeats(member: Member): boolean {
  return member.waiting !== null && !member.isNew
}
