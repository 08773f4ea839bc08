/**
 * Translates the environment variables of a Kafka container into settings (docs/reference/kafka-variables.md). Each
 * variable yields a setting, an error or a warning. Messages name the variable, but never quote a value that was not
 * understood.
 */
import { Refused } from '../../../base/errors.ts'
import { isKafkaOnly, kafkaOnlyFault } from '../../../config/kafka-settings.ts'
import {
  type Environment,
  isServiceLink,
  parseProperties,
  parsePropertyValue,
  variableOf,
} from '../../../config/properties.ts'
import { parseScopedName, scopedNameOfVariable } from '../../../config/scoped-names.ts'
import { guardMisspelling, intendedSecuritySetting, mostSimilar } from '../../../config/settings.ts'
import { topicSettingDefaults } from '../../../config/table.ts'
import { listItems } from '../../../config/values.ts'
import { isProviderSetting } from '../config-providers.ts'
import type { ContainerFiles } from '../container-files.ts'
import { ImageConfig } from './image-config.ts'
import { takeNode } from './image-node.ts'
import { bitnamiDirectories, listenerProtocols, takeSecurity } from './image-security.ts'
import { imageVariables, reasonToIgnore, settingOfVariable } from './variable-names.ts'

const mountedFiles = ['/mnt/shared/config', ...bitnamiDirectories].map(
  (directory) => `${directory}/server.properties`,
)

/**
 * @param known the names of all settings that the caller applies
 * @param configured the settings that it has applied so far
 */
export function readKafkaEnvironment(
  environment: Environment,
  known: readonly string[],
  files: ContainerFiles,
  configured: ReadonlyMap<string, string>,
): Pick<ImageConfig, 'settings' | 'volumeDir' | 'warnings' | 'problems'> {
  const config = new ImageConfig(imageVariables(environment), files, configured)
  const names = new Set([...known, 'zookeeper.connect'])
  readMountedFile(config, names)
  takeSettings(config, (variable) => {
    const name = settingOfVariable(variable)
    return names.has(name) || isProviderSetting(name) ? name : null
  })
  takeNode(config)
  const controllers = listItems(config.text('controller.listener.names'))
  const listeners = [...listenerProtocols(config).keys(), ...controllers, 'CONTROLLER', 'HTTP']
  takeSettings(config, (variable) => {
    const name = settingOfVariable(variable)
    if (!name.startsWith('listener.name.')) return null
    return scopedNameOfVariable(variableOf(name), listeners) ?? parseScopedName(name)?.name ?? null
  })
  takeSecurity(config)
  reportUnused(config, known)
  return config
}

/** The warning of a broker that does not read the variables; none when there are none. */
export function unreadVariablesWarning(environment: Environment): string[] {
  // KAFKA_BROKERS is for lograft's other commands, so it is often set in the same shell.
  const variables = Object.entries(environment).flatMap(([name, text]) =>
    name.startsWith('KAFKA_') && name !== 'KAFKA_BROKERS' && text !== undefined && !isServiceLink(name, text)
      ? [name]
      : [],
  )
  if (variables.length === 0) return []
  return [
    `${haveNoEffect(variables.sort())}: start with --kafka-env to read the variables of Kafka's container images`,
  ]
}

function readMountedFile(config: ImageConfig, names: ReadonlySet<string>): void {
  const path = mountedFiles.find((one) => config.files.exists(one))
  if (path === undefined) return
  try {
    const foreign: string[] = []
    for (const [name, text] of parseProperties(config.readFile(path, path))) {
      const isUnderstood = names.has(name) || isKafkaOnly(name) || isProviderSetting(name)
      if (isUnderstood || guardMisspelling(name) !== null)
        config.settings.set(name, { text, origin: `${name} in ${path}` })
      else foreign.push(name)
    }
    if (foreign.length > 0) config.warnings.push(`${path}: ${haveNoEffect(foreign)}`)
  } catch (error) {
    if (!(error instanceof Refused)) throw error
    config.problems.push(`${path}: ${error.detail}`)
  }
}

/** Turns variables into settings. Where two name the same one, that with Bitnami's prefix KAFKA_CFG_ wins. */
function takeSettings(config: ImageConfig, settingOf: (variable: string) => string | null): void {
  const isOwn = (variable: string): number => Number(variable.startsWith('KAFKA_CFG_'))
  for (const [variable, raw] of [...config.unused].sort(([a], [b]) => isOwn(a) - isOwn(b))) {
    const name = variable.startsWith('KAFKA_') ? settingOf(variable) : null
    if (name === null || (raw.trim() === '' && !mayBeEmpty(name))) continue
    config.take(variable)
    // Unescape the value, as the images do by copying it into a properties file. A Windows path keeps its backslashes.
    const text = /^[a-z]:\\/i.test(raw) ? raw : parsePropertyValue(raw)
    const earlier = config.settings.get(name)
    if (earlier?.origin.startsWith('KAFKA_') && earlier.text !== text)
      config.warnings.push(`${earlier.origin} has no effect, because ${variable} overrides it`)
    config.settings.set(name, { text, origin: variable })
  }
}

/** Whether an empty value means something for a setting. Others ignore it, as Compose passes `${UNSET}` as empty. */
const mayBeEmpty = (name: string): boolean =>
  name.endsWith('ssl.endpoint.identification.algorithm') || name === 'log.cleanup.policy'

function reportUnused(config: ImageConfig, known: readonly string[]): void {
  const byReason = new Map<string, string[]>()
  for (const [variable, text] of config.unused) {
    const name = settingOfVariable(variable)
    const fault = kafkaOnlyFault(name, text)
    if (fault !== null) config.problems.push(`${variable}: setting '${name}' ${fault}. Remove it`)
    const misspelling = guardMisspelling(name)
    if (misspelling !== null) config.problems.push(`${variable} ${misspelling}`)
    const reason = reasonToIgnore(variable, text) ?? reasonOfSetting(config, name, text, known)
    byReason.set(reason, [...(byReason.get(reason) ?? []), variable])
  }
  for (const [reason, variables] of byReason) config.warnings.push(`${haveNoEffect(variables)}: ${reason}`)
}

function reasonOfSetting(config: ImageConfig, name: string, text: string, known: readonly string[]): string {
  if (text.trim() === '') return 'the value is empty'
  // Only suggest the broker's name for a topic config. Kafka ignores it too, and applying it might delete records.
  const intended = isKafkaOnly(name)
    ? intendedSecuritySetting(name)
    : (topicSettingDefaults.get(name) ?? mostSimilar(name, known))
  if (intended === null) return 'not used by lograft in this configuration'
  return `did you mean ${config.variableOf(intended)}?`
}

const haveNoEffect = (names: readonly string[]): string =>
  `${names.join(', ')} ${names.length === 1 ? 'has' : 'have'} no effect`
