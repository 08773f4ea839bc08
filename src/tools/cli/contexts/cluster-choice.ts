/** Decides which cluster and registry a command addresses, and whose credentials they get (docs/command-line.md). */
import type { Environment } from '../../../config/properties.ts'
import type { RegistrySettings } from '../command-config/registry-options.ts'
import { ContextDirectory } from './directory.ts'

export const defaultBootstrap = '127.0.0.1:9092'

export interface ClusterFlags {
  readonly context?: string
  readonly bootstrap?: string
  readonly commandConfig?: string
  readonly registry?: string
}

/** `bootstrap` replaces the address that the context or the file has. */
export type ClusterChoice =
  | { readonly by: '--context'; readonly context: string; readonly bootstrap: string | undefined }
  | { readonly by: '--command-config'; readonly path: string; readonly bootstrap: string | undefined }
  | { readonly by: '--bootstrap' | 'KAFKA_BROKERS' | 'default'; readonly bootstrap: string }
  | { readonly by: 'LOGRAFT_CONTEXT' | 'current'; readonly context: string; readonly bootstrap?: undefined }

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
  if (environment.LOGRAFT_CONTEXT) return { by: 'LOGRAFT_CONTEXT', context: environment.LOGRAFT_CONTEXT }
  const current = new ContextDirectory(environment).current()
  return current === null
    ? { by: 'default', bootstrap: defaultBootstrap }
    : { by: 'current', context: current }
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

export function describeChoice(choice: ClusterChoice): string {
  if (choice.by === 'KAFKA_BROKERS') return `${choice.bootstrap} (KAFKA_BROKERS)`
  if ('context' in choice) return choice.bootstrap ?? `context ${choice.context}`
  return 'path' in choice ? (choice.bootstrap ?? `the cluster of ${choice.path}`) : choice.bootstrap
}
