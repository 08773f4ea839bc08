import { int64 } from '../notation.ts'
import { peerCall } from './peer-call.ts'

/** Reads the wall clock of a broker. It changes nothing, so it needs no feature level. Releases below level 6 lack it. */
export const clockCall = {
  ...peerCall({ kind: 126, timeoutMs: 2000, request: {}, response: { nowMs: int64 } }),
  // Only an older release may then reject the call.
  allowUnknownPeers: true,
}
