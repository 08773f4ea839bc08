/** What a row of `production` is, and the measurement that the rows share. */
import type { Options, Sample, Scenario, Target } from '../benchmark.ts'
import type { RestartableCluster } from '../clusters.ts'
import { diagnostics } from '../samples.ts'
import { createSecurity } from '../security.ts'
import { meterCompiler, withUsage } from '../usage.ts'
import type { WarmUpTurns } from '../warm-up.ts'
import type { Loads, Report } from './loads.ts'

/** With the default of 15 s, a compaction's time would mostly be the wait for the cleaner. */
const settings = { 'log.cleaner.backoff.ms': 100 }

/** The workloads with the same kind of cluster share their brokers. */
export const clusterKinds = {
  plaintext: { brokers: 1, setup: () => undefined },
  compacting: { brokers: 1, setup: () => ({ settings }) },
  tls: { brokers: 1, setup: () => ({ security: createSecurity('SSL') }) },
  replicated: { brokers: 3, setup: () => ({ settings, security: createSecurity('SASL_SSL') }) },
} as const

export interface Context {
  readonly cluster: RestartableCluster
  readonly loads: Loads
  readonly options: Options
}

/** One workload on one product. */
export interface Session {
  turn(): Promise<Sample>
  /** Replaces `turn` in the warm-up. */
  warmUpTurn?(): Promise<Sample>
  close?(): PromiseLike<void>
}

export interface Workload extends Scenario {
  readonly cluster: keyof typeof clusterKinds
  readonly rounds: number
  readonly warmUpTurns: WarmUpTurns
  /** Whether Kafka also takes turns in which it syncs before it acknowledges, as lograft does. */
  readonly hasSyncingKafka?: boolean
  open(context: Context): Session | Promise<Session>
  /** Measures the rate that the disk's durable writes allow. */
  readonly bareTurn?: (seconds: number) => Promise<Sample>
}

export const cpuAim = (metric: string): Target => ({ kind: 'aim', metric, ratio: 0.8 })

export const turnSeconds = ({ seconds, quick }: Options, usual: number) => seconds ?? (quick ? 0.3 : usual)

export interface Metered {
  readonly cpuSeconds: number
  /** The brokers' memory, and the metrics that tell whether the turn was a fair comparison. */
  readonly conditions: Sample
}

/** Meters work during which no broker restarts. */
export async function metered<R extends Report>(
  { cluster: { pids }, loads }: Pick<Context, 'cluster'> & { readonly loads: Pick<Loads, 'cpuSeconds'> },
  work: () => Promise<R>,
): Promise<R & Metered> {
  const [compilerSeconds, clientBefore] = [meterCompiler(pids), loads.cpuSeconds]
  const report = await withUsage(pids, work)
  const { cpuSeconds, seconds, peakMegabytes } = report
  const conditions = {
    'peak MB': peakMegabytes,
    [diagnostics.brokerCores]: cpuSeconds / seconds,
    [diagnostics.clientCores]: (loads.cpuSeconds - clientBefore) / seconds,
    ...(compilerSeconds && { [diagnostics.compilerPercent]: (100 * compilerSeconds()) / cpuSeconds }),
  }
  return { ...report, conditions }
}
