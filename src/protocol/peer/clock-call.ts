import { int64 } from '../notation.ts'
import { peerCall } from './peer-call.ts'

/** Reads the wall clock of a broker. */
export const clockCall = {
  ...peerCall({ kind: 126, timeoutMs: 2000, request: {}, response: { nowMs: int64 } }),
  // A broker reads a clock as soon as it connects, which may be before it has registered.
  allowUnknownPeers: true,
}
