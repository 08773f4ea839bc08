import { Refused } from '../../../src/base/errors.ts'
import type { Leaders } from '../../../src/broker/cluster/leaders.ts'
import { PeerCalls } from '../../../src/broker/cluster/peer-calls.ts'
import type { PeerRequestHandler } from '../../../src/peers/inbound-connection.ts'

/** Returns a function that creates the `PeerCalls` of a broker. Their payloads reach each other without a network. */
export function linkedCalls(leaders: Pick<Leaders, 'leaderOf'> = { leaderOf: () => undefined }) {
  const handlers = new Map<string, PeerRequestHandler>()
  return (nodeId: number): PeerCalls =>
    new PeerCalls({
      nodeId,
      leaders,
      network: {
        handle: (kind, handler) => void handlers.set(`${nodeId} ${kind}`, handler),
        call: (to, kind, payload) =>
          handlers.get(`${to} ${kind}`)?.(nodeId, payload) ??
          Promise.reject(new Refused('BROKER_NOT_AVAILABLE')),
      },
    })
}
