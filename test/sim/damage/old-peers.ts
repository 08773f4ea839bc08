import { PeerCalls } from '../../../src/broker/cluster/peer-calls.ts'
import { UnsupportedCall } from '../../../src/peers/unsupported-call.ts'
import { peerCalls } from '../../../src/protocol/peer/call-kinds.ts'

/** Makes all brokers of this process refuse requests for patches, as release 0.8 does. Returns a function that undoes it. */
export function refusePatches(): () => void {
  const { call } = PeerCalls.prototype
  const { kind } = peerCalls.patch
  PeerCalls.prototype.call = function refusing(this: PeerCalls, ...args: Parameters<typeof call>) {
    return args[1].kind === kind ? Promise.reject(new UnsupportedCall(kind)) : call.apply(this, args)
  } as typeof call
  return () => {
    PeerCalls.prototype.call = call
  }
}
