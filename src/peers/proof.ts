/**
 * Shows that a broker knows the secret of the cluster, without sending it: see protocol/peer/handshake.ts.
 */
import { createHmac, timingSafeEqual } from 'node:crypto'

export type HandshakeRole = 'dialer' | 'acceptor'

const nothing = Buffer.alloc(0)

/**
 * Empty without a secret. Computed in microseconds on this thread, so an unknown peer cannot occupy the
 * thread pool.
 * @param sessionKey of the TLS session, so that a proof which is relayed to another session is invalid there
 */
export function proofOf(
  secret: Buffer | null,
  role: HandshakeRole,
  hello: Buffer,
  welcome: Buffer,
  sessionKey: Buffer = nothing,
): Buffer {
  if (secret === null) return nothing
  return createHmac('sha256', secret)
    .update(`lograft peer ${role}\n`)
    .update(hello)
    .update(welcome)
    .update(sessionKey)
    .digest()
}

/** Takes the same time wherever the proofs differ, so that a peer cannot guess one byte by byte. */
export function isProof(given: Buffer, expected: Buffer): boolean {
  return given.length === expected.length && timingSafeEqual(given, expected)
}
