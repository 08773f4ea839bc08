/** What the supervisor and a broker's process ask of each other. */
import type { Readiness } from '../../broker/readiness/readiness.ts'
import type { BrokerScrape } from '../../broker/status.ts'
import type { Figures, RunningBroker } from '../../main.ts'

export type BrokerAddresses = Pick<
  RunningBroker,
  'nodeId' | 'clusterId' | 'bootstrap' | 'listeners' | 'peer' | 'http'
>

export interface StartedBroker extends BrokerAddresses {
  /** Warnings that are repeated after the ready line. */
  readonly notices: readonly string[]
}

export interface ReadyBroker extends StartedBroker {
  readonly pid: number
}

/** Why a broker, or a whole host, has ended. */
export type BrokerEnding =
  /** By a signal or at the supervisor's request, and in order. */
  | { readonly kind: 'stopped' }
  /** The cluster has removed it. */
  | { readonly kind: 'removed'; readonly reason: string }
  /** `isPermanent`: every start would fail in the same way. */
  | { readonly kind: 'failed'; readonly reason: string; readonly isPermanent: boolean }

/** If either list has an entry, no broker was removed. */
export interface BrokerRemoval {
  /** The brokers that still hold replicas. */
  readonly holding: readonly number[]
  /** The brokers that store partitions, although the cluster has never heard of them. */
  readonly unknown: readonly number[]
}

export interface BrokerCalls {
  /** Resolves when the broker is ready, and never if it does not start. */
  started(): Promise<StartedBroker>
  /** Also shows that the event loop responds. */
  readiness(): Promise<Readiness>
  setHostReadiness(readiness: Readiness): Promise<void>
  metrics(): Promise<string>
  figures(): Promise<Figures>
  /** The ids that a new broker of this host must not take: removed ones, and those of other hosts. */
  unusableIds(): Promise<number[]>
  removeBrokers(nodeIds: readonly number[]): Promise<BrokerRemoval>
  /** Resolves when these brokers are registered and can be reached. */
  awaitBrokers(nodeIds: readonly number[]): Promise<void>
  /** Applies a declaration file. Resolves with the mistake in it, or null. */
  declare(declaration: { readonly file: string; readonly isFirstStart: boolean }): Promise<string | null>
  stop(): Promise<void>
}

export interface SupervisorCalls<Launch> {
  /** What the broker is started with. It is not on the command line, where other users could read its secrets. */
  launch(): Promise<Launch>
  scrapeHost(): Promise<BrokerScrape[]>
  /** Sent before the process exits. */
  ending(ending: BrokerEnding): Promise<void>
}
