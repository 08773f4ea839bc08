/** Runs `lograft migrate`. */

import { type ClientOptions, KafkaError, type SchemaRegistry } from '../../../../client/client.ts'
import { Cluster, settingsOf } from '../../../../client/internal.ts'
import { messageOf } from '../../../base/errors.ts'
import { timerDelay } from '../../../base/timer-delay.ts'
import { findMixUp } from '../../migrate/distinct-clusters.ts'
import { Migration } from '../../migrate/migration.ts'
import { NameSelection } from '../../migrate/selection.ts'
import { Side, SideError } from '../../migrate/side.ts'
import { MigrationRefused, migrationSettings } from '../../migrate/target-state.ts'
import { isReservedTopic } from '../../migrate/topics.ts'
import { type ClusterChoice, chooseCluster, describeChoice } from '../contexts/cluster-choice.ts'
import { CommandError, NoRegistry, UsageError } from '../errors.ts'
import { namedRegistry } from '../find-registry.ts'
import { MigrationOutput } from '../migration-output.ts'
import { interruptSignal, printWarning } from '../terminal.ts'
import {
  type ClientFlags,
  clientOptionsOf,
  commandConfigOf,
  type RegistryFinder,
  toCommandError,
  withClientOptions,
} from '../with-client.ts'

interface MigrateFlags extends ClientFlags {
  readonly source?: string
  readonly sourceConfig?: string
  readonly sourceContext?: string
  readonly sourceRegistry?: string
  readonly topic?: readonly string[]
  readonly excludeTopic?: readonly string[]
  readonly group?: readonly string[]
  readonly excludeGroup?: readonly string[]
  readonly acls: boolean
  readonly keepAcls?: readonly string[]
  readonly schemas: boolean
  readonly replicationFactor?: number
  readonly follow?: boolean
  readonly readOnly?: boolean
  readonly interval?: number
  readonly dryRun?: boolean
  readonly check?: boolean
}

/** The connection settings of the source or the target cluster, as given by the flags. */
interface Access {
  readonly options: ClientOptions
  readonly registry: SchemaRegistry | null
  explain(error: KafkaError): string
}

const defaultIntervalMs = 5_000
const refreshMs = 250

export async function runMigrate(flags: MigrateFlags): Promise<void> {
  checkFlags(flags)
  const source = await sourceAccess(flags)
  if (source.registry === null && flags.registry !== undefined)
    throw new UsageError('--registry needs --source-registry, the registry whose schemas are copied')
  await withClientOptions(flags, async (options, findRegistry) => {
    const registry = source.registry && (await targetRegistry(findRegistry))
    const choice = chooseCluster(flags, process.env)
    await migrate(flags, source, {
      options,
      registry,
      explain: (error) => messageOf(toCommandError(error, choice)),
    })
  })
}

function checkFlags({ interval, follow, topic = [] }: MigrateFlags): void {
  if (interval !== undefined && follow !== true) throw new UsageError('--interval needs --follow')
  const reserved = topic.find((name) => !name.includes('*') && isReservedTopic(name))
  if (reserved !== undefined)
    throw new UsageError(
      `--topic ${reserved}: its records cannot be copied. Offsets and snapshots come with their topics, and schemas with --source-registry`,
    )
}

/** Selects the source cluster from flags alone. Environment variables and the current context apply to the target. */
function chooseSource({
  source: bootstrap,
  sourceConfig: path,
  sourceContext: context,
}: MigrateFlags): ClusterChoice {
  if (context !== undefined) return { by: '--context', context, bootstrap }
  if (path !== undefined) return { by: '--command-config', path, bootstrap }
  if (bootstrap !== undefined) return { by: '--bootstrap', bootstrap }
  throw new UsageError('name the cluster to copy with --source, --source-config or --source-context')
}

/** Adapts a shared error message to the source cluster: names the source's flags, and drops lograft-specific advice. */
const withSourceFlags = (message: string): string =>
  message
    .replace(', or start a broker with lograft start', '')
    .replace(/; lograft cluster status shows .*/, '')
    .replace(/--bootstrap\b/g, '--source')
    .replace(/--command-config\b/g, '--source-config')
    .replace(/--context\b/g, '--source-context')

async function sourceAccess(flags: MigrateFlags): Promise<Access> {
  const choice = chooseSource(flags)
  const explain = (error: unknown): string => withSourceFlags(messageOf(toCommandError(error, choice)))
  try {
    const config = await commandConfigOf(choice)
    for (const warning of config?.warnings ?? [])
      printWarning(`${flags.sourceConfig ?? describeChoice(choice)}: ${warning}`)
    if ((choice.bootstrap ?? config?.options.bootstrap) === undefined)
      throw new UsageError('the settings of the source have no bootstrap.servers: pass --source')
    const registry = flags.schemas
      ? (namedRegistry(flags.sourceRegistry, config?.registry, '--source-config')?.registry ?? null)
      : null
    return { options: clientOptionsOf(choice, config), registry, explain }
  } catch (error) {
    throw error instanceof CommandError || error instanceof KafkaError
      ? new UsageError(explain(error))
      : error
  }
}

async function targetRegistry(findRegistry: RegistryFinder): Promise<SchemaRegistry> {
  try {
    return (await findRegistry()).registry
  } catch (error) {
    if (!(error instanceof NoRegistry)) throw error
    throw new UsageError(
      "the source has a schema registry: name the target's with --registry URL, or pass --no-schemas",
    )
  }
}

/** The target needs ACLs of its own for the user of the migration. Only the broker knows the user of a token or certificate. */
function ownPrincipal({ sasl, tls }: ClientOptions): string[] {
  if (sasl === undefined) return tls ? [] : ['User:ANONYMOUS']
  return 'username' in sasl && !sasl.username.includes('*') ? [`User:${sasl.username}`] : []
}

async function migrate(flags: MigrateFlags, sourceAccess: Access, targetAccess: Access): Promise<void> {
  const signal = interruptSignal()
  const topics = new NameSelection(flags.topic, flags.excludeTopic)
  const open = (name: 'source' | 'target', { registry, explain }: Access, settings: Cluster['settings']) =>
    new Side({ name, cluster: new Cluster(settings), registry, signal, explain })
  const [from, to] = [settingsOf(sourceAccess.options), settingsOf(targetAccess.options)]
  const onlyReads = flags.dryRun === true || flags.check === true
  const source = open('source', sourceAccess, from)
  const target = open('target', targetAccess, onlyReads ? to : migrationSettings(from, to, topics))
  const kept = [...(flags.keepAcls ?? []), ...ownPrincipal(targetAccess.options)]
  const output = new MigrationOutput(flags.json === true)
  const migration = new Migration({
    source,
    target,
    topics,
    groups: new NameSelection(flags.group, flags.excludeGroup),
    copiesAcls: flags.acls,
    ...(kept.length > 0 && { keptPrincipals: new NameSelection(kept) }),
    omitsSchemas: !flags.schemas,
    isReadOnly: flags.readOnly === true,
    replicationFactor: flags.replicationFactor,
    followIntervalMs: flags.follow === true ? (flags.interval ?? defaultIntervalMs) : undefined,
    signal,
    report: (finding) => output.finding(finding),
  })
  const progressMs = flags.json === true ? (flags.interval ?? defaultIntervalMs) : refreshMs
  const timer = setInterval(() => output.progress(migration.progress()), timerDelay(progressMs))
  try {
    const mixUp = await findMixUp(source, target)
    if (mixUp !== null) throw new UsageError(`nothing was copied: ${mixUp}`)
    if (flags.follow === true) return await output.stop(await migration.follow(), migration.progress())
    const mode = flags.dryRun === true ? 'plan' : flags.check === true ? 'check' : 'copy'
    const outcome = await migration[mode]()
    clearInterval(timer)
    await output.result(mode, outcome, migration.progress())
  } catch (error) {
    if (error instanceof CommandError) throw error
    if (signal.aborted)
      throw new CommandError('interrupted before both sides were compared: run the command again')
    throw error instanceof SideError || error instanceof MigrationRefused
      ? new CommandError(error.message)
      : error
  } finally {
    clearInterval(timer)
    output.clear()
    source.cluster.close()
    target.cluster.close()
  }
}
