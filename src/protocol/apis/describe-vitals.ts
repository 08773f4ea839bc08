import { api, array, bool, float64, int16, int32, string } from '../notation.ts'

/** What a broker can find in itself. Only its peers can find it frozen. */
export const slowCauses = ['cpu', 'load', 'disk', 'link'] as const
export const degradationCauses = ['cpu', 'disk', 'link', 'operator'] as const

/** How fast a broker is. Its latencies cover the last ten seconds, and are -1 if it has not measured or reported them. */
export interface BrokerVitals {
  readonly nodeId: number
  /** 'cpu', 'load', 'disk' or 'link' while it is far slower than its peers, or 'frozen'; otherwise null. */
  readonly slowCause: string | null
  /** 'cpu', 'disk', 'link' or 'operator' while it leads only what no other broker can; otherwise null. */
  readonly degradedBy: string | null
  /** Both of these as a sentence for an operator; null if neither applies. */
  readonly explanation: string | null
  /** False while it is down, stopping or out of disk space. */
  readonly acceptsLeadership: boolean
  /** The median delay of its event loop. */
  readonly loopDelayMs: number
  /** The median time of a sync. One that has not ended counts with its age. */
  readonly syncMs: number
  /** The median round trip on its best link to another host, including the wait behind records. */
  readonly roundTripMs: number
  /** The mean time that a round trip on its best link loses to spikes, as from lost packets. */
  readonly spikeMs: number
}

/** A lograft-only API. The receiver asks all brokers, and lists every registered one. */
export const DescribeVitals = api({
  key: 30_026,
  name: 'DescribeVitals',
  versions: [0, 0],
  flexible: 0,
  request: {},
  response: {
    throttleTimeMs: int32.or(0),
    errorCode: int16.or(0),
    errorMessage: string.nullable.or(null),
    brokers: array({
      nodeId: int32,
      slowCause: string.nullable,
      degradedBy: string.nullable,
      explanation: string.nullable,
      acceptsLeadership: bool,
      loopDelayMs: float64,
      syncMs: float64,
      roundTripMs: float64,
      spikeMs: float64,
    }),
  },
})
