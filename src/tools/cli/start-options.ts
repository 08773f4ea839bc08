/**
 * The options of `lograft start`, from flags, environment variables and the settings file. Some of Kafka's
 * settings have a flag (`node.id`, `log.dirs`, `listeners`, `advertised.listeners`,
 * `controller.quorum.voters`), which takes precedence.
 */

import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { messageOf, Refused } from '../../base/errors.ts'
import {
  type ClientListener,
  clientListeners,
  controllerNames,
  type HostPort,
  primaryOf,
} from '../../config/listeners.ts'
import { type Environment, fromEnvironment, parseProperties, variableOf } from '../../config/properties.ts'
import { scopedNameOfVariable } from '../../config/scoped-names.ts'
import { guardMisspelling, mostSimilar, Settings, settingNames } from '../../config/settings.ts'
import { decodeText } from '../../io/text-encoding.ts'
import { ConfigProviders, isProviderSetting } from './config-providers.ts'
import { ContainerFiles } from './container-files.ts'
import { UsageError } from './errors.ts'
import { readKafkaEnvironment, unreadVariablesWarning } from './kafka-env/kafka-env.ts'
import { type BrokerCount, parseBrokerCount, type VoterAddress } from './option-values.ts'
import { peerHostForQuorum, type Quorum, quorumOf } from './start-quorum.ts'

export interface StartFlags {
  readonly config?: string
  readonly kafkaEnv?: boolean
  readonly brokers?: BrokerCount
  readonly nodeId?: number
  readonly dataDir?: string
  readonly host?: string
  readonly port?: number
  readonly advertised?: HostPort
  readonly peerPort?: number
  readonly voters?: readonly VoterAddress[]
  readonly join?: readonly HostPort[]
  /** false with --no-http. */
  readonly http?: boolean
  readonly httpPort?: number
  readonly set?: Readonly<Record<string, string>>
  readonly json?: boolean
  readonly permanentExitCode?: number
}

export interface BrokerOptions extends Quorum {
  /** How many brokers the host runs. The other options are those of the first. */
  readonly brokers: BrokerCount
  readonly nodeId: number
  readonly dataDir: string
  readonly host: string
  readonly port: number
  readonly advertised: HostPort | null
  /** `host`, `port` and `advertised` are those of the primary one. */
  readonly listeners: readonly ClientListener[]
  readonly peerHost: string | undefined
  readonly peerAdvertised?: string
  readonly peerPort: number | null
  readonly http: { readonly port: number; readonly isOptional: boolean } | undefined
  readonly settings: Settings
  /** By the name of a setting, the environment variable that its value comes from. */
  readonly variables: ReadonlyMap<string, string>
  /** What the operator should know about the configuration, in full sentences. */
  readonly warnings: readonly string[]
}

/** The settings for which `start` has flags. */
const flagSettings = [
  'lograft.brokers',
  'node.id',
  'broker.id',
  'log.dirs',
  'log.dir',
  'controller.quorum.voters',
  'controller.quorum.bootstrap.servers',
  'process.roles',
] as const
type FlagSettings = { [N in (typeof flagSettings)[number]]?: string }

/** A setting from one source. A later one overrides an earlier one. */
interface Given {
  readonly name: string
  readonly text: string
  readonly source: 'file' | 'environment' | 'flag'
  /** The file, variable or flag, for messages. */
  readonly where: string
}

/** The default port of Confluent's schema registry. */
const httpPortDefault = 8081

/** @throws UsageError with one line for every invalid flag and setting */
export function brokerOptions(
  flags: StartFlags,
  environment: Environment,
  files = new ContainerFiles(),
): BrokerOptions {
  const settings = new Settings()
  const values: FlagSettings = {}
  const problems: string[] = []
  const warnings: string[] = []
  const variables = new Map<string, string>()
  const names = [...settingNames, ...flagSettings]
  const given: Given[] = []
  const textsOfGiven = () => new Map(given.map(({ name, text }) => [name, text]))
  if (flags.config !== undefined) {
    for (const [name, text] of readConfig(flags.config))
      given.push({ name, text, source: 'file', where: flags.config })
  }
  const { values: fromVariables, unknown } = fromEnvironment(environment, names)
  for (const [name, text] of fromVariables)
    given.push({ name, text, source: 'environment', where: variableOf(name) })
  const isKafkaEnv = flags.kafkaEnv === true || parseKafkaEnv(environment.LOGRAFT_KAFKA_ENV, problems)
  const image = isKafkaEnv ? readKafkaEnvironment(environment, names, files, textsOfGiven()) : null
  for (const [name, { text, origin }] of image?.settings ?? [])
    given.push({ name, text, source: 'environment', where: origin })
  for (const [name, text] of Object.entries(flags.set ?? {}))
    given.push({ name, text, source: 'flag', where: '--set' })
  const providers = new ConfigProviders(textsOfGiven(), environment, files)
  const apply = ({ name, text, source, where }: Given): void => {
    if (source === 'environment') variables.set(name, where)
    else variables.delete(name)
    try {
      const resolved = providers.resolve(name, text)
      if ((flagSettings as readonly string[]).includes(name))
        values[name as keyof FlagSettings] = resolved.trim()
      else if (!isProviderSetting(name)) settings.set(name, resolved, source)
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      problems.push(`${where}: ${error.detail}`)
    }
  }
  for (const one of given) apply(one)
  problems.push(...(image?.problems ?? []))
  warnings.push(...(image?.warnings ?? unreadVariablesWarning(environment)))
  applyImageListeners(settings, environment)
  const listeners = listenersOf(settings, flags, problems)
  const listenerNames = [...listeners.map(({ name }) => name), ...controllerNames(settings), 'HTTP']
  for (const variable of unknown) {
    const scoped = scopedNameOfVariable(variable, listenerNames)
    if (scoped !== null) {
      apply({ name: scoped, text: environment[variable] ?? '', source: 'environment', where: variable })
      continue
    }
    const misspelling = guardMisspelling(variable.replace('LOGRAFT_', '').toLowerCase().replaceAll('_', '.'))
    if (misspelling !== null) problems.push(`${variable} ${misspelling}`)
    const nearest = mostSimilar(variable, names.map(variableOf))
    const similar = nearest === null ? '' : `; did you mean ${nearest}?`
    warnings.push(`the environment variable ${variable} has no effect: no setting has this name${similar}`)
  }
  const { host, port, advertised } = primaryOf(listeners)
  const nodeId = flags.nodeId ?? parseNodeId(values, problems)
  const brokers = flags.brokers ?? parseBrokers(values, problems)
  const defaultDir = image?.volumeDir ?? (environment.LOGRAFT_IMAGE_LOG_DIRS || undefined)
  let chosenDir = flags.dataDir ?? parseDataDir(values, defaultDir, problems)
  // These sources always choose the directory. Others yield to a default directory that already holds data.
  const isBinding =
    flags.dataDir !== undefined ||
    flags.set?.['log.dirs'] !== undefined ||
    image?.settings.has('log.dirs') === true ||
    (fromVariables.has('log.dirs') && image?.volumeDir === undefined)
  if (!isBinding && defaultDir !== undefined && holdsEarlierData(defaultDir, chosenDir, files)) {
    warnings.push(
      `log.dirs=${chosenDir} has no effect, because ${defaultDir} holds this broker's data: move the data, or remove the setting`,
    )
    chosenDir = defaultDir
  }
  const dataDir = absolute(chosenDir)
  const findings = isKafkaEnv ? problems : warnings
  if (holdsKafkaData(dataDir, files)) {
    findings.push(
      `${dataDir} holds the data of Apache Kafka, which lograft cannot read, so its topics would be missing: use an ` +
        'empty volume or set log.dirs to an empty directory, and copy the topics with MirrorMaker 2',
    )
  }
  const sources = { flags, values, nodeId, settings, listeners, isKafkaEnv, problems, warnings }
  const quorum = quorumOf(sources)
  if (problems.length > 0) throw new UsageError(problems.map((problem) => withVariable(problem, variables)))
  return {
    brokers,
    nodeId,
    dataDir,
    host,
    port,
    advertised,
    listeners,
    peerHost: flags.host ?? peerHostForQuorum(quorum, sources),
    peerPort: flags.peerPort ?? null,
    ...quorum,
    http: httpOf(flags),
    settings,
    variables,
    warnings,
  }
}

/** Puts the variable before a message that begins with its setting: the operator has to change the variable. */
export function withVariable(message: string, variables: BrokerOptions['variables']): string {
  const [, name = ''] = /^setting '([^']+)'/.exec(message) ?? []
  const variable = variables.get(name)
  return variable === undefined ? message : `${variable}: ${message}`
}

/** Without --http-port, the broker starts without HTTP if another program uses the default port. */
function httpOf({ http, httpPort }: StartFlags): BrokerOptions['http'] {
  if (http === false) return undefined
  return { port: httpPort ?? httpPortDefault, isOptional: httpPort === undefined }
}

function readConfig(path: string): Map<string, string> {
  try {
    return parseProperties(decodeText(readFileSync(path)))
  } catch (error) {
    if (error instanceof Refused) throw new UsageError(`--config ${path}: ${error.detail}`)
    throw new UsageError(`--config: ${path} cannot be read: ${messageOf(error)}`)
  }
}

function parseNodeId(values: FlagSettings, problems: string[]): number {
  const name = values['node.id'] === undefined ? 'broker.id' : 'node.id'
  const text = values[name] ?? '1'
  if (!/^\d{1,9}$/.test(text)) problems.push(`setting '${name}' must be a whole number, not '${text}'`)
  return Number(text)
}

function parseBrokers(values: FlagSettings, problems: string[]): BrokerCount {
  try {
    return parseBrokerCount(values['lograft.brokers'] ?? '1')
  } catch (error) {
    problems.push(`setting 'lograft.brokers': ${messageOf(error)}`)
    return 1
  }
}

function absolute(path: string): string {
  try {
    return resolve(path)
  } catch {
    throw new UsageError(
      'the current directory was deleted: change to another one, or pass an absolute --data-dir',
    )
  }
}

function parseDataDir(values: FlagSettings, defaultDir: string | undefined, problems: string[]): string {
  const name = values['log.dirs'] === undefined ? 'log.dir' : 'log.dirs'
  const text = values[name] ?? defaultDir ?? './data'
  // Reject quotes and ~, which no shell has processed in a file such as that of `docker run --env-file`.
  if (text === '' || /^["']|^~(\/|$)|,/.test(text))
    problems.push(`setting '${name}' must be a single directory, without quotes or ~, not '${text}'`)
  return text
}

function listenersOf(settings: Settings, flags: StartFlags, problems: string[]): ClientListener[] {
  try {
    return clientListeners(settings, flags)
  } catch (error) {
    if (!(error instanceof Refused)) throw error
    problems.push(error.detail)
    return clientListeners(new Settings())
  }
}

function parseKafkaEnv(text: string | undefined, problems: string[]): boolean {
  const word = text?.trim().toLowerCase() ?? ''
  if (!/^(true|1|false|0|)$/.test(word))
    problems.push(`LOGRAFT_KAFKA_ENV must be true or false, not '${text}'`)
  return word === 'true' || word === '1'
}

const holdsKafkaData = (directory: string, files: ContainerFiles): boolean =>
  files.exists(`${directory}/meta.properties`) && !files.exists(`${directory}/identity.json`)

/**
 * Applies the listeners of lograft's container image (`LOGRAFT_IMAGE_*`). Unlike `LOGRAFT_*`, which overrides --config,
 * they apply only where no source has a value. The advertised address fits only the image's own listener.
 * @throws Refused INVALID_CONFIG
 */
function applyImageListeners(settings: Settings, environment: Environment): void {
  const { LOGRAFT_IMAGE_LISTENERS: listeners, LOGRAFT_IMAGE_ADVERTISED_LISTENERS: advertised } = environment
  if (!listeners || settings.get('listeners') !== '') return
  settings.set('listeners', listeners, 'environment')
  if (advertised && settings.get('advertised.listeners') === '')
    settings.set('advertised.listeners', advertised, 'environment')
}

/**
 * Earlier releases kept their data in the default directory, whatever --config said. A broker that has its data there
 * stays there, because it would otherwise start empty.
 */
function holdsEarlierData(defaultDir: string, configuredDir: string, files: ContainerFiles): boolean {
  return files.exists(`${defaultDir}/identity.json`) && !files.exists(`${configuredDir}/identity.json`)
}
