import type { BrokerVitals } from '../../client/client.ts'

export type VitalsFields = ReturnType<typeof vitalsFieldsOf>

/** A broker's vitals as the JSON of the HTTP API and of `cluster status` has them: null stands for what is unknown. */
export function vitalsFieldsOf(all: readonly BrokerVitals[], nodeId: number) {
  const vitals = all.find((one) => one.nodeId === nodeId)
  const rounded = (ms = -1): number | null => (ms < 0 ? null : Math.round(10 * ms) / 10)
  return {
    slowCause: vitals?.slowCause ?? null,
    degradedBy: vitals?.degradedBy ?? null,
    explanation: vitals?.explanation ?? null,
    loopDelayMs: rounded(vitals?.loopDelayMs),
    syncMs: rounded(vitals?.syncMs),
    roundTripMs: rounded(vitals?.roundTripMs),
    spikeMs: rounded(vitals?.spikeMs),
  }
}
