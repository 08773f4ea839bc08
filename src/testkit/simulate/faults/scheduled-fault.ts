/** A fault as data: what is injected, when, and for how long. A list of these replays a run. */
import { type Check, checkArguments, is, required } from '../../embedded/check-options.ts'
import type {
  FailOptions,
  FillDiskOptions,
  IsolateOptions,
  RebalanceOptions,
} from '../../embedded/faults/faults.ts'
import type { RequestMatch } from '../../embedded/faults/request-faults.ts'

export const brokerKinds = ['kill', 'restart', 'isolateBroker', 'fillDisk'] as const
export const requestKinds = [
  'failRequests',
  'dropResponses',
  'disconnect',
  'delayRequests',
  'delayResponses',
] as const
export const httpKinds = ['dropHttpResponses', 'delayHttpResponses'] as const
export const faultKinds = [...brokerKinds, ...requestKinds, 'forceRebalance', 'crash', ...httpKinds] as const
export type FaultKind = (typeof faultKinds)[number]

/** The requests that make an application's work durable, with their API keys. A crash is most harmful next to one. */
export const crashPoints = {
  Produce: 0,
  OffsetCommit: 8,
  EndTxn: 26,
  TxnOffsetCommit: 28,
  ShareAcknowledge: 79,
  ConditionalProduce: 30_001,
} as const
export type CrashPoint = keyof typeof crashPoints

interface Timing {
  /** When it is injected, in virtual time since the scenario began. */
  readonly atMs: number
  /** When it is undone, or how long the broker or instance is down. By default it lasts until the faults stop. */
  readonly forMs?: number | undefined
}

export interface CrashOptions {
  /** The name that was passed to `start`. */
  readonly instance: string
  /** Delays the crash until the instance is about to send such a request. If it sends none in 5 s, it does not crash. */
  readonly before?: CrashPoint | undefined
  /** Likewise, until the response to such a request arrives. With `before`, the earlier moment counts. */
  readonly after?: CrashPoint | undefined
}

/** Selects responses of the servers that the scenario and its instances have started; all by default. */
export interface HttpMatch {
  /** The host name that was passed to `listen`; without one, the name of the instance, or 'scenario'. */
  readonly host?: string | undefined
  readonly method?: string | undefined
  /** The whole path, without the query string. */
  readonly path?: string | undefined
  /** How many responses it affects at most. */
  readonly times?: number | undefined
}

/** These are never set. They let code that has excluded the other kinds read any remaining fault as a `RequestMatch`. */
type NoRequestMatch = { readonly [Name in Exclude<keyof RequestMatch, 'times'>]?: undefined }

export type HttpFault = HttpMatch &
  NoRequestMatch &
  ({ readonly kind: 'dropHttpResponses' } | { readonly kind: 'delayHttpResponses'; readonly ms: number })

/** Apart from its timing, a fault has the options of the method of `cluster.faults` with its name. */
export type ScheduledFault = Timing &
  (
    | { readonly kind: 'kill' | 'restart'; readonly broker: number }
    | ({ readonly kind: 'isolateBroker' } & IsolateOptions)
    | ({ readonly kind: 'fillDisk' } & FillDiskOptions)
    | ({ readonly kind: 'failRequests' } & FailOptions)
    | ({ readonly kind: 'dropResponses' | 'disconnect' } & RequestMatch)
    | ({ readonly kind: 'delayRequests' | 'delayResponses'; readonly ms: number } & RequestMatch)
    | ({ readonly kind: 'forceRebalance' } & RebalanceOptions)
    | ({ readonly kind: 'crash' } & CrashOptions)
    | HttpFault
  )

/** `cluster.faults` checks the names of APIs and errors when the fault is injected. */
export function checkScheduledFault(nodes: number): Check {
  const broker = is.integer(1, nodes)
  const match = {
    api: is.text,
    topic: is.text,
    partition: is.integer(0),
    group: is.text,
    clientId: is.text,
    broker,
    times: is.integer(1, Infinity),
  }
  const point = is.oneOf(Object.keys(crashPoints))
  const delay = { ...match, ms: required(is.integer(0, Infinity)) }
  const httpMatch = { host: is.text, method: is.text, path: is.text, times: match.times }
  const checks: Record<FaultKind, Record<string, Check>> = {
    kill: { broker: required(broker) },
    restart: { broker: required(broker) },
    isolateBroker: { broker: required(broker), from: is.text },
    fillDisk: { broker, freeBytes: is.integer(0) },
    failRequests: { ...match, api: required(is.text), error: required(is.text) },
    dropResponses: match,
    disconnect: match,
    delayRequests: delay,
    delayResponses: delay,
    dropHttpResponses: httpMatch,
    delayHttpResponses: { ...httpMatch, ms: delay.ms },
    forceRebalance: { group: required(is.text), evict: is.flag },
    crash: { instance: required(is.text), before: point, after: point },
  }
  return (value, name) => {
    is.object(value, name)
    const { kind, ...options } = value as Readonly<Record<string, unknown>>
    is.oneOf(faultKinds)(kind, `${name}: kind`)
    checkArguments(name, options, {
      atMs: required(is.integer(0)),
      forMs: is.integer(0),
      ...checks[kind as FaultKind],
    })
  }
}
