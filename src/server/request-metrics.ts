/**
 * Counts requests, their bytes and their durations for each API. Plain fields, because they change with every request;
 * src/http/metrics writes them for Prometheus.
 */
import { DurationHistogram } from '../io/duration-histogram.ts'

export interface ApiMetrics {
  readonly api: string
  readonly count: number
  readonly requestBytes: number
  readonly responseBytes: number
  readonly durations: DurationHistogram
}

export interface QuotaMetrics {
  /** For each kind of quota, how often and for how long clients were delayed. */
  readonly throttles: readonly { readonly quota: string; readonly count: number; readonly ms: number }[]
  /** The number of connections that are muted now. */
  readonly muted: number
}

class Counters implements ApiMetrics {
  readonly api: string
  count = 0
  requestBytes = 0
  responseBytes = 0
  readonly durations = new DurationHistogram()

  constructor(api: string) {
    this.api = api
  }
}

export class RequestMetrics {
  /** The counters by API key. */
  readonly #apis = new Map<number, Counters>()

  count(
    api: { readonly key: number; readonly name: string },
    ms: number,
    requestBytes: number,
    responseBytes: number,
  ): void {
    let counters = this.#apis.get(api.key)
    if (counters === undefined) {
      counters = new Counters(api.name)
      this.#apis.set(api.key, counters)
    }
    counters.count++
    counters.durations.add(ms)
    counters.requestBytes += requestBytes
    counters.responseBytes += responseBytes
  }

  get all(): readonly ApiMetrics[] {
    return [...this.#apis.values()]
  }
}

/** The server's part of the report that other brokers gather for their statistics. */
export function serverLoad(
  { requests, connections }: { readonly requests: readonly ApiMetrics[]; readonly connections: number },
  syncs: DurationHistogram,
) {
  const of = (name: string) => requests.find(({ api }) => api === name)
  return {
    bytesOut: (of('Fetch')?.responseBytes ?? 0) + (of('ShareFetch')?.responseBytes ?? 0),
    produceDurations: [...(of('Produce')?.durations.counts ?? [])],
    syncDurations: [...syncs.counts],
    connections,
  }
}
