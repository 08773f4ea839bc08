/** Decides which cluster and registry a command addresses, and whose credentials they get (docs/command-line.md). */
import type { Environment } from '../../../config/properties.ts'
import type { RegistrySettings } from '../command-config/registry-options.ts'
import { ContextDirectory } from './directory.ts'

export const defaultBootstrap = '127.0.0.1:9092'
/** The registry of `lograft start` without flags. */
export const defaultRegistry = 'http://127.0.0.1:8081'

export interface ClusterFlags {
  readonly context?: string
  readonly bootstrap?: string
  readonly commandConfig?: string
  readonly registry?: string
  /** What the command changes. No user gives this: it follows from the command's declared effect. */
  readonly changes?: 'cluster' | 'registry'
}

/** `bootstrap` replaces the address that the context or the file has. */
export type ClusterChoice =
  | { readonly by: '--context'; readonly context: string; readonly bootstrap: string | undefined }
  | { readonly by: '--command-config'; readonly path: string; readonly bootstrap: string | undefined }
  | { readonly by: '--bootstrap' | 'KAFKA_BROKERS' | 'default'; readonly bootstrap: string }
  | StandingContext

/** A context that applies without a flag. */
interface StandingContext {
  readonly by: 'LOGRAFT_CONTEXT' | 'current'
  readonly context: string
  readonly bootstrap?: undefined
}

/** The first source wins as a whole, so credentials meet a different address only when flags name both. */
export function chooseCluster(
  { context, bootstrap, commandConfig }: ClusterFlags,
  environment: Environment,
): ClusterChoice {
  if (context !== undefined) return { by: '--context', context, bootstrap }
  if (commandConfig !== undefined) return { by: '--command-config', path: commandConfig, bootstrap }
  if (bootstrap !== undefined) return { by: '--bootstrap', bootstrap }
  // KAFKA_BROKERS comes first, so that a script under `lograft run` never reaches the context of its user's shell.
  if (environment.KAFKA_BROKERS) return { by: 'KAFKA_BROKERS', bootstrap: environment.KAFKA_BROKERS }
  return standingContext(environment) ?? { by: 'default', bootstrap: defaultBootstrap }
}

export function standingContext(environment: Environment): StandingContext | null {
  if (environment.LOGRAFT_CONTEXT) return { by: 'LOGRAFT_CONTEXT', context: environment.LOGRAFT_CONTEXT }
  const current = new ContextDirectory(environment).current()
  return current === null ? null : { by: 'current', context: current }
}

/** @param own the registry settings of the chosen context or file */
export function chooseRegistry(
  flags: ClusterFlags,
  environment: Environment,
  own: RegistrySettings | undefined,
): RegistrySettings | undefined {
  if ((flags.context ?? flags.commandConfig) !== undefined) return own
  const url = flags.registry ?? environment.SCHEMA_REGISTRY_URL
  return url ? () => ({ url }) : own
}

/**
 * Whether the chosen bootstrap addresses include the default address of `lograft start`. Always false if the cluster
 * was chosen through a saved context or a config file.
 */
export function isAtDefaultAddress(choice: ClusterChoice): boolean {
  if ('context' in choice || 'path' in choice) return false
  return addressesIn(choice.bootstrap).includes(defaultBootstrap)
}

/** Says why `chooseRegistry` has found no address; undefined unless a variable, context or file has a part in it. */
export function whyNoRegistry(choice: ClusterChoice): string | undefined {
  if (choice.by === 'default' || choice.by === '--bootstrap') return undefined
  if (choice.by === '--command-config')
    return `${choice.path} has no schema.registry.url, and --command-config overrides the environment`
  if (choice.by === '--context')
    return `context ${choice.context} has no registry, and --context overrides the environment`
  if ('context' in choice) return `context ${choice.context} has no registry`
  return `${choice.by} selects the cluster, so no context applies`
}

export function describeChoice(choice: ClusterChoice): string {
  if (choice.by === 'KAFKA_BROKERS') return `${choice.bootstrap} (KAFKA_BROKERS)`
  if ('context' in choice) return choice.bootstrap ?? `context ${choice.context}`
  return 'path' in choice ? (choice.bootstrap ?? `the cluster of ${choice.path}`) : choice.bootstrap
}

/** Splits a list of brokers or URLs, and writes each in a form that can be compared. */
export function addressesIn(list: string): string[] {
  return (list.match(/[^\s,]+/g) ?? []).map((address) =>
    address.replace(/^plaintext:\/\/|\/+$/gi, '').replace(/(?<=^|\/\/)localhost(?=:)/i, '127.0.0.1'),
  )
}

/**
 * Returns the variables that `lograft run` sets. Its own variable vouches for the other two instead of overriding them,
 * so that a script can still point them elsewhere. It keeps the addresses of enclosing runs.
 */
export function runVariables(brokers: string, registry: string, outer: Environment) {
  return {
    KAFKA_BROKERS: brokers,
    SCHEMA_REGISTRY_URL: registry,
    LOGRAFT_RUN_ADDRESSES: [brokers, registry, outer.LOGRAFT_RUN_ADDRESSES].filter(Boolean).join(),
  }
}

export function isStartedByRun(list: string, { LOGRAFT_RUN_ADDRESSES = '' }: Environment): boolean {
  return addressesIn(list).every((address) => addressesIn(LOGRAFT_RUN_ADDRESSES).includes(address))
}
