/** `lograft context ...` */
import { dirname } from 'node:path'
import { readPropertiesText } from '../command-config/command-config.ts'
import { type ConfirmFlags, confirmIfTyped } from '../confirm.ts'
import { type ClusterFlags, chooseCluster, describeChoice } from '../contexts/cluster-choice.ts'
import { ContextFile } from '../contexts/context-file.ts'
import { ContextDirectory } from '../contexts/directory.ts'
import { readContext } from '../contexts/read-context.ts'
import { holdsSecret, isContextSetting, isSecretSetting } from '../contexts/setting-names.ts'
import { CommandError, UsageError } from '../errors.ts'
import { readSecretSetting } from '../password-input.ts'
import { print, printJson, printTable, printWarning } from '../terminal.ts'

interface SettingFlags extends Omit<ClusterFlags, 'context'> {
  readonly set?: Readonly<Record<string, string>>
  readonly unset?: readonly string[]
  readonly secret?: string
}

interface OutputFlags {
  readonly json?: boolean
}

const contexts = new ContextDirectory()

export async function runContextCreate(
  name: string,
  flags: SettingFlags & { readonly use?: boolean },
): Promise<void> {
  if (contexts.has(name))
    throw new CommandError(`context ${name} already exists: lograft context alter changes it`)
  await save(name, new ContextFile(`context ${name}`), flags)
  await print(`context ${name} created`)
  if (flags.use === true) await runContextUse(name, {})
}

export async function runContextAlter(name: string, flags: SettingFlags): Promise<void> {
  if (Object.keys(flags).length === 0)
    throw new UsageError(
      'context alter needs --bootstrap, --registry, --command-config, --set, --secret or --unset',
    )
  const path = contexts.pathOf(name)
  // The file is checked only after the change, which may be its repair.
  const file = new ContextFile(path, readPropertiesText('context', path))
  file.resolvePaths(dirname(path))
  for (const setting of new Set(flags.unset)) {
    if (!file.settings.has(setting))
      throw new UsageError(`--unset: context ${name} has no setting '${setting}'`)
    file.unset(setting)
  }
  await save(name, file, flags)
  await print(`context ${name} altered`)
}

async function save(name: string, file: ContextFile, flags: SettingFlags): Promise<void> {
  if (flags.commandConfig !== undefined) {
    const source = new ContextFile(
      flags.commandConfig,
      readPropertiesText('--command-config', flags.commandConfig),
    )
    for (const place of file.copyFrom(source))
      printWarning(`${place} is not copied: it is no setting of a connection`)
  }
  for (const [setting, value] of Object.entries(flags.set ?? {})) {
    if (holdsSecret(setting, value))
      throw new UsageError(
        `other users can see the arguments of a process: use --secret ${setting} instead of --set`,
      )
    file.set(setting, value, `--set ${setting}`)
  }
  if (flags.bootstrap !== undefined) {
    file.unset('metadata.broker.list')
    file.set('bootstrap.servers', flags.bootstrap)
  }
  if (flags.registry !== undefined) file.set('schema.registry.url', flags.registry, '--registry')
  if (file.bootstrap === null) throw new UsageError('a context needs an address: pass --bootstrap')
  if (flags.secret !== undefined) {
    if (!isContextSetting(flags.secret) || !isSecretSetting(flags.secret))
      throw new UsageError(
        '--secret needs the name of a secret setting, such as sasl.password or basic.auth.user.info',
      )
    file.set(flags.secret, await readSecretSetting(flags.secret))
  }
  file.resolvePaths(process.cwd())
  file.check()
  const { registry, warnings } = file.toConfig()
  registry()
  for (const warning of warnings) printWarning(warning)
  contexts.write(name, file.text)
}

export async function runContextUse(
  name: string | undefined,
  flags: { readonly none?: boolean },
): Promise<void> {
  if ((name === undefined) !== (flags.none === true))
    throw new UsageError('context use needs either a name or --none')
  if (name !== undefined) readContext(contexts.pathOf(name))
  contexts.use(name ?? null)
  await print(name === undefined ? 'no context is current' : `context ${name} is current`)
  const { by } = chooseCluster({}, process.env)
  if (by !== 'current' && by !== 'default') printWarning(`${by} is set, and takes precedence`)
}

export async function runContextList(flags: OutputFlags): Promise<void> {
  const choice = chooseCluster({}, process.env)
  const rows = contexts.names().map((context) => ({
    context,
    inUse: 'context' in choice && choice.context === context,
    ...summarize(context),
  }))
  if (flags.json === true) {
    for (const row of rows) await printJson(row)
    return
  }
  if (rows.length === 0) return print('no contexts')
  await printTable(
    ['CONTEXT', 'IN USE', 'BROKERS', 'SECURITY', 'REGISTRY'],
    rows.map((row) => [
      row.context,
      row.inUse ? '*' : '-',
      row.bootstrap ?? '?',
      row.security ?? '?',
      row.registry ?? '-',
    ]),
  )
  if (choice.by === 'KAFKA_BROKERS') printWarning('KAFKA_BROKERS is set, and takes precedence')
}

/** An invalid context is listed too, with a warning. */
function summarize(name: string): Record<'bootstrap' | 'security' | 'registry', string | null> {
  try {
    const { bootstrap, settings } = readContext(contexts.pathOf(name))
    const security = settings.get('security.protocol')?.toUpperCase() || 'PLAINTEXT'
    return { bootstrap, security, registry: settings.get('schema.registry.url') || null }
  } catch (error) {
    if (!(error instanceof UsageError)) throw error
    printWarning(error.message)
    return { bootstrap: null, security: null, registry: null }
  }
}

export async function runContextDescribe(name: string | undefined, flags: OutputFlags): Promise<void> {
  const choice = chooseCluster(name === undefined ? {} : { context: name }, process.env)
  if (!('context' in choice))
    throw new CommandError(`no context is in use: commands connect to ${describeChoice(choice)}`)
  const { context } = choice
  const file = contexts.pathOf(context, choice.by)
  const settings = [...readContext(file).settings].map(
    ([setting, value]) => [setting, holdsSecret(setting, value) ? '[hidden]' : value] as const,
  )
  if (flags.json === true) return printJson({ context, file, settings: Object.fromEntries(settings) })
  await print(`context ${context}  ${file}`)
  await printTable(
    ['  SETTING', 'VALUE'],
    settings.map(([setting, value]) => [`  ${setting}`, value]),
  )
}

export async function runContextDelete(name: string, flags: ConfirmFlags): Promise<void> {
  await confirmIfTyped(`Delete ${contexts.pathOf(name)}, with any credentials in it?`, flags)
  contexts.delete(name)
  await print(`context ${name} deleted`)
}
