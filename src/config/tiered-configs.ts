/**
 * Which configs a tiered topic may have.
 * @source org.apache.kafka.storage.internals.log.LogConfig#validateTopicLogConfigValues
 */
import { Refused } from '../base/errors.ts'
import type { Settings } from './settings.ts'
import { defaultByPolicy, topicConfigOf } from './topic-settings.ts'
import { sameAsTotal } from './topic-table.ts'
import { listItems } from './values.ts'

type Configs = ReadonlyMap<string, string>

const checkedNames = [
  'remote.storage.enable',
  'remote.log.copy.disable',
  'cleanup.policy',
  'retention.ms',
  'retention.bytes',
  'local.retention.ms',
  'local.retention.bytes',
]

export function isTiered(configs: Configs): boolean {
  return configs.get('remote.storage.enable')?.trim().toLowerCase() === 'true'
}

/** @throws Refused INVALID_CONFIG */
export function checkTieredPolicy(cleanupPolicy: string): void {
  if (!listItems(cleanupPolicy).includes('compact')) return
  throw invalid(
    `a compacted topic cannot be tiered: remote.storage.enable=true conflicts with cleanup.policy=${cleanupPolicy}`,
  )
}

/**
 * Checks the new configs of a tiered topic together with the defaults that it inherits. A change of other configs
 * always passes, so that a default that has changed meanwhile does not block the throttles of a reassignment.
 * @throws Refused INVALID_CONFIG
 */
export function checkTieredConfigs(settings: Settings, before: Configs, after: Configs): void {
  if (checkedNames.every((name) => before.get(name) === after.get(name))) return
  const own = (name: string): string | undefined => {
    const text = after.get(name)
    return text === undefined ? defaultByPolicy(after, name) : topicConfigOf(name, text)
  }
  checkTieredPolicy(own('cleanup.policy') ?? settings.get('log.cleanup.policy'))
  const isReadOnly =
    (own('remote.log.copy.disable') ?? String(settings.get('remote.log.copy.disable'))) === 'true'
  for (const name of ['retention.bytes', 'retention.ms'] as const) {
    const total = Math.max(-1, Number(own(name) ?? settings.get(`log.${name}`)))
    const local = Number(own(`local.${name}`) ?? settings.get(`log.local.${name}`))
    if (local === sameAsTotal || local === total) continue
    if (total >= 0 && (local < 0 || local > total))
      throw invalid(
        `local.${name}, ${local < 0 ? '-1 for no limit' : local}, is larger than ${name}, ${total}`,
      )
    if (isReadOnly) {
      throw invalid(
        `with remote.log.copy.disable=true new records stay on the disk, so local.${name} must be -2 or equal ${name}, ${total}`,
      )
    }
  }
}

const invalid = (detail: string): Refused => new Refused('INVALID_CONFIG', detail)
