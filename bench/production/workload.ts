/** What a row of `production` is, and the measurement that the rows share. */
import type { Options, Sample, Scenario, Target } from '../benchmark.ts'
import type { RestartableCluster } from '../clusters.ts'
import { diagnostics } from '../samples.ts'
import { meterCompiler, withUsage } from '../usage.ts'
import type { WarmUpTurns } from '../warm-up.ts'
import type { Loads, Report } from './loads.ts'

/** The workloads with the same kind of cluster share their brokers. */
export const clusterKinds = {
  plaintext: { brokers: 1, protocol: undefined },
  tls: { brokers: 1, protocol: 'SSL' },
  replicated: { brokers: 3, protocol: 'SASL_SSL' },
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
