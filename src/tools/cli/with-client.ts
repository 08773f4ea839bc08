/** Runs a command with a client, closes the client, and converts its errors to messages for the terminal. */

import {
  AuthenticationFailed,
  Client,
  type ClientOptions,
  ConnectFailed,
  InvalidArgument,
  KafkaError,
  NotKafka,
  RegistryFailed,
  TlsFailed,
} from '../../../client/client.ts'
import { messageOf } from '../../base/errors.ts'
import { OperationFailed } from '../../operations/errors.ts'
import type { CommandConfig } from './command-config/command-config.ts'
import {
  type ClusterChoice,
  type ClusterFlags,
  chooseCluster,
  chooseRegistry,
  defaultBootstrap,
  describeChoice,
} from './contexts/cluster-choice.ts'
import { ContextDirectory } from './contexts/directory.ts'
import { CommandError, systemErrorCode, UsageError } from './errors.ts'
import type { FoundRegistry } from './find-registry.ts'
import { checkAddresses } from './option-values.ts'
import { printMessage, printWarning } from './terminal.ts'

export interface ClientFlags extends ClusterFlags {
  readonly json?: boolean
}

/**
 * Finds the schema registry that a command should use. The search may send requests, so a command should delay this
 * call until a schema is needed.
 */
export type RegistryFinder = (use?: { readonly usesCluster: boolean }) => Promise<FoundRegistry>

/** @throws CommandError in place of any KafkaError */
export function withClient(
  flags: ClientFlags,
  command: (client: Client, findRegistry: RegistryFinder, options: ClientOptions) => Promise<void>,
): Promise<void> {
  return withClientOptions(flags, async (options, findRegistry) => {
    const client = new Client(options)
    try {
      await command(client, findRegistry, options)
    } finally {
      await client.close({ timeoutMs: 5_000 })
    }
  })
}

/** As `withClient`, for a command that opens and closes its connections itself. */
export async function withClientOptions(
  flags: ClientFlags,
  command: (options: ClientOptions, findRegistry: RegistryFinder) => Promise<void>,
): Promise<void> {
  const choice = chooseCluster(flags, process.env)
  if (choice.by === 'KAFKA_BROKERS') checkVariable(choice.bootstrap)
  try {
    const config = await commandConfigOf(choice)
    for (const warning of config?.warnings ?? [])
      printWarning(`${flags.commandConfig ?? describeChoice(choice)}: ${warning}`)
    const settings = chooseRegistry(flags, process.env, config?.registry)
    if (config !== null && settings !== config.registry && flags.registry === undefined)
      printWarning(
        `SCHEMA_REGISTRY_URL is set, and takes precedence over the registry of ${describeChoice(choice)}`,
      )
    const options = clientOptionsOf(choice, config)
    if (flags.changes === 'cluster') await announceCluster(choice, String(options.bootstrap))
    await command(options, async ({ usesCluster } = { usesCluster: true }) => {
      const { findRegistry } = await import('./find-registry.ts')
      return findRegistry({ url: flags.registry, settings, choice, options, usesCluster })
    })
  } catch (error) {
    throw toCommandError(error, choice)
  }
}

/** Prints which cluster KAFKA_BROKERS or a context has selected. @throws UsageError if the selection is ambiguous */
async function announceCluster(choice: ClusterChoice, bootstrap: string): Promise<void> {
  if (choice.by === 'KAFKA_BROKERS') {
    const { refuseAmbiguous } = await import('./contexts/ambiguity.ts')
    refuseAmbiguous('KAFKA_BROKERS', process.env)
    printMessage(`lograft: using ${describeChoice(choice)}`)
  } else if ('context' in choice && choice.bootstrap === undefined)
    printMessage(`lograft: using ${bootstrap} (context ${choice.context})`)
}

function checkVariable(bootstrap: string): void {
  if (process.env.LOGRAFT_CONTEXT) printWarning('LOGRAFT_CONTEXT has no effect, because KAFKA_BROKERS is set')
  try {
    checkAddresses(bootstrap)
  } catch (error) {
    throw new UsageError(`KAFKA_BROKERS: ${messageOf(error)}`)
  }
}

export async function commandConfigOf(choice: ClusterChoice): Promise<CommandConfig | null> {
  if ('path' in choice)
    return (await import('./command-config/command-config.ts')).readCommandConfig(choice.path)
  if (!('context' in choice)) return null
  const { readContext } = await import('./contexts/read-context.ts')
  return readContext(new ContextDirectory().pathOf(choice.context, choice.by)).toConfig()
}

export function clientOptionsOf({ bootstrap }: ClusterChoice, config: CommandConfig | null): ClientOptions {
  const warn = (_details: object, message: string): void => printWarning(message)
  return {
    bootstrap: defaultBootstrap,
    clientId: 'lograft-cli',
    // Short timeouts, so that a wrong address fails soon, though a broker that is just starting has enough time. Calls
    // to a broker that has been reached may take longer.
    bootstrapTimeoutMs: 8_000,
    connectTimeoutMs: 5_000,
    callTimeoutMs: 30_000,
    topicTimeoutMs: 3_000,
    logger: { debug: () => {}, info: () => {}, warn, error: warn },
    ...config?.options,
    ...(bootstrap !== undefined && { bootstrap }),
  }
}

/** Converts the failure of an operation, or a KafkaError with its advice. Returns any other error as it is. */
export function toCommandError(error: unknown, choice?: ClusterChoice): unknown {
  if (error instanceof OperationFailed) return new CommandError(error.lines)
  if (!(error instanceof KafkaError)) return error
  if (error instanceof InvalidArgument) return new UsageError(error.message)
  const context = choice !== undefined && 'context' in choice ? `context ${choice.context}` : undefined
  const connectError = findConnectFailed(error)
  if (connectError !== null && systemErrorCode(connectError) === 'ECONNREFUSED') {
    const given = choice?.by === 'KAFKA_BROKERS' ? choice.by : '--bootstrap'
    const source = choice?.bootstrap === undefined ? (context ?? given) : given
    return new CommandError(`${connectError.message}: check ${source}, or start a broker with lograft start`)
  }
  const advice = securityAdvice(error, context) ?? adviceByCode[error.code] ?? error.advice
  return new CommandError(advice === '' ? error.message : `${error.message}: ${advice}`)
}

/** Advice that replaces the client's, which names options that the command line does not have. */
const adviceByCode: { readonly [code: string]: string } = {
  NO_OFFSET: 'choose another --from; lograft topic describe shows the offsets of each partition',
  LOG_TRUNCATED: 'read the topic again with --from',
  REQUEST_TIMED_OUT:
    'check that the brokers are running and not overloaded; lograft cluster status shows them',
  BUFFER_EXHAUSTED: 'the brokers accept records too slowly; lograft cluster status shows their state',
  MESSAGE_TOO_LARGE:
    'raise the limit with lograft topic alter TOPIC --config max.message.bytes=BYTES, or send smaller records',
}

/** Names the settings of --command-config in place of the client's options. */
function securityAdvice(error: KafkaError, place = 'a file for --command-config'): string | undefined {
  if (error instanceof NotKafka && error.message.endsWith('it speaks TLS'))
    return `set security.protocol to SSL or SASL_SSL in ${place}`
  if (error instanceof AuthenticationFailed && error.advice.includes('sasl option'))
    return `set security.protocol, sasl.mechanism and sasl.jaas.config in ${place}`
  if (error instanceof RegistryFailed && error.status === 401)
    return `set basic.auth.user.info or bearer.auth.token in ${place}`
  if (!(error instanceof TlsFailed)) return undefined
  return error.advice
    .replace('tls.ca', 'ssl.truststore.location')
    .replace('tls.cert, tls.key', 'ssl.keystore.location')
}

function findConnectFailed(error: unknown): ConnectFailed | null {
  for (let cause = error; cause instanceof Error; cause = cause.cause) {
    if (cause instanceof ConnectFailed) return cause
  }
  return null
}
