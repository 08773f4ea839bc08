/** The metrics of slow and degraded brokers. Each broker reports only itself. */
import { degradationCauses, slowCauses } from '../../protocol/apis/describe-vitals.ts'
import type { HttpContext } from '../context.ts'
import { gauge, type Metric, type Samples } from './metric.ts'

const oneOf = (causes: readonly string[], actual: string | null): Samples<'cause'> =>
  causes.map((cause) => [{ cause }, Number(cause === actual)])

export const vitalsMetrics: readonly Metric<HttpContext>[] = [
  gauge(
    'lograft_broker_slow',
    ['cause'],
    '1 while this broker is far slower than its peers because of its `cpu`, `load`, `disk` or `link`, whether or not it is degraded; else 0.',
    ({ status }) => oneOf(slowCauses, status.vitals().slowCause),
  ),
  gauge(
    'lograft_broker_degraded',
    ['cause'],
    '1 while this broker leads only what no other can, because of its `cpu`, `disk` or `link`, or an `operator`; else 0.',
    ({ status }) => oneOf(degradationCauses, status.vitals().degradedBy),
  ),
  gauge(
    'lograft_broker_latency_seconds',
    ['of'],
    'The latencies of the last 10 s by which this broker compares itself with its peers: `loop`, `sync`, `round_trip` and `spikes`. A sync that has not ended counts with its age. Absent while there is nothing to measure.',
    ({ status }) => {
      const { loopDelayMs, syncMs, roundTripMs, spikeMs } = status.vitals()
      return Object.entries({ loop: loopDelayMs, sync: syncMs, round_trip: roundTripMs, spikes: spikeMs })
        .filter(([, ms]) => ms >= 0)
        .map(([of, ms]) => [{ of }, ms / 1000])
    },
  ),
]
