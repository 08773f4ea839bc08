/**
 * The configs of a single group (resource type GROUP), and the settings that result from them and the broker's
 * defaults. A group's configs exist independently of the group, so they can be set before its first member joins.
 * @source KIP-848, KIP-932, KIP-1191, KIP-1240
 */
import { boolean, int, type Row, row, text } from './row.ts'
import type { Settings } from './settings.ts'
import { table } from './table.ts'
import { canonicalText, invalidSetting } from './values.ts'

export interface MembershipConfig {
  readonly sessionTimeoutMs: number
  readonly heartbeatIntervalMs: number
}

/** How long a record waits after a failed delivery. */
export interface BackoffConfig {
  readonly type: 'fixed' | 'exponential'
  /** The wait after the first failed delivery. */
  readonly delayMs: number
  /** Caps the exponential growth. It is never below `delayMs`. */
  readonly maxMs: number
  /** From 0 to 1: each wait is shortened by a random fraction of at most this. */
  readonly jitter: number
}

export interface DeadLetterConfig {
  readonly topic: string
  /** Whether a dead letter has the key, value and headers of the failed record. */
  readonly copiesRecord: boolean
}

export type ShareOffsetReset = 'earliest' | 'latest' | number

export interface ShareConfig extends MembershipConfig {
  readonly recordLockDurationMs: number
  readonly deliveryCountLimit: number
  readonly maxRecordLocks: number
  /**
   * Where a new share partition starts; null if the config is not set. A number means the first record that is at most
   * this many ms old.
   */
  readonly autoOffsetReset: ShareOffsetReset | null
  readonly isolationLevel: 'read_uncommitted' | 'read_committed'
  /** Whether the group sets `isolationLevel` itself. Otherwise a member may ask for read_committed. */
  readonly hasIsolationLevel: boolean
  readonly isRenewEnabled: boolean
  readonly backoff: BackoffConfig | null
  readonly deadLetter: DeadLetterConfig | null
}

export interface GroupConfig {
  readonly consumer: MembershipConfig
  readonly share: ShareConfig
}

type Configs = ReadonlyMap<string, string>

/** For each config, the broker settings with its default and its bounds. */
const inherited = {
  'consumer.session.timeout.ms': brokerSettings('consumer', 'session.timeout.ms'),
  'consumer.heartbeat.interval.ms': brokerSettings('consumer', 'heartbeat.interval.ms'),
  'share.session.timeout.ms': brokerSettings('share', 'session.timeout.ms'),
  'share.heartbeat.interval.ms': brokerSettings('share', 'heartbeat.interval.ms'),
  'share.record.lock.duration.ms': brokerSettings('share', 'record.lock.duration.ms'),
  'share.delivery.count.limit': brokerSettings('share', 'delivery.count.limit'),
  'share.partition.max.record.locks': brokerSettings('share', 'partition.max.record.locks'),
} as const

type InheritedName = keyof typeof inherited

function brokerSettings<Type extends string, Name extends string>(type: Type, name: Name) {
  const prefix = `group.${type}` as const
  return { default: `${prefix}.${name}`, min: `${prefix}.min.${name}`, max: `${prefix}.max.${name}` } as const
}

const assignmentInterval = int(0, 'Always 0: a new assignment is computed as soon as the group changes.', {
  min: 0,
  max: 0,
})

export const deadLetterTopicConfig = 'errors.deadletterqueue.topic.name'
export const copyRecordConfig = 'errors.deadletterqueue.copy.record.enable'

const jobQueueRows = {
  'lograft.share.backoff.ms': int(
    0,
    'How long a record waits after its first failed delivery, in ms. With 0, it is available again at once.',
    { min: 0 },
  ),
  'lograft.share.backoff.type': text(
    'exponential',
    'With exponential, the wait doubles after each further failed delivery. With fixed, it stays the same.',
    { oneOf: ['exponential', 'fixed'] },
  ),
  'lograft.share.backoff.max.ms': int(
    3_600_000,
    'The wait at which an exponential backoff stops growing, in ms. It never shortens the first wait.',
    { min: 0 },
  ),
  'lograft.share.backoff.jitter': row(
    'double',
    0,
    'Each wait is shortened by a random fraction of at most this, from 0 to 1.',
    { min: 0, max: 1 },
  ),
  [deadLetterTopicConfig]: text(
    '',
    'The topic that gets a dead letter for each record that is rejected or reaches the delivery limit. If empty, such records are discarded.',
    {
      format: {
        pattern: /^(?!__|\.\.?$)[\w.-]{0,249}$/,
        description: "a topic name that does not start with '__'",
      },
    },
  ),
  [copyRecordConfig]: boolean(
    true,
    "Whether a dead letter has the key, value and headers of the failed record. With false, which is Kafka's default, it only names the record, and cannot be replayed once that has expired.",
  ),
} as const

export const groupConfigRows: ReadonlyMap<string, Row<unknown>> = new Map<string, Row<unknown>>([
  ...Object.entries(inherited).map(([name, names]) => {
    const setting = table[names.default]
    return [name, int(setting.default, setting.doc, { min: 1 })] as const
  }),
  ['consumer.assignment.interval.ms', assignmentInterval],
  ['share.assignment.interval.ms', assignmentInterval],
  [
    'share.auto.offset.reset',
    text(
      'latest',
      "Where the group starts in a partition for which it has no state: earliest, latest, or by_duration: with an ISO 8601 duration. If it is not set, a group starts at the earliest record with lograft's client, and with any client in an automatically created topic of its own name.",
    ),
  ],
  [
    'share.isolation.level',
    text(
      'read_uncommitted',
      "With read_committed, records of open and aborted transactions are not delivered. If it is not set, lograft's client gets read_committed.",
      {
        oneOf: ['read_committed', 'read_uncommitted'],
      },
    ),
  ],
  ['share.renew.acknowledge.enable', boolean(true, 'Whether members may renew their acquisition locks.')],
  ...Object.entries(jobQueueRows),
])

const isInherited = (name: string): name is InheritedName => Object.hasOwn(inherited, name)

/** The broker setting that is the default of a group config, if there is one. */
export function brokerDefaultOf(name: string) {
  return isInherited(name) ? inherited[name].default : undefined
}

/** The settings in force for a group with these configs; undefined stands for none. */
export function groupConfigOf(settings: Settings, configs: Configs | undefined): GroupConfig {
  const number = (name: InheritedName): number => {
    const own = configs?.get(name)
    const names = inherited[name]
    if (own === undefined) return settings.get(names.default)
    // Clamp the value, because the bounds may have changed since it was set, or may differ between brokers.
    return Math.min(Math.max(Number(own), settings.get(names.min)), settings.get(names.max))
  }
  return {
    consumer: {
      sessionTimeoutMs: number('consumer.session.timeout.ms'),
      heartbeatIntervalMs: number('consumer.heartbeat.interval.ms'),
    },
    share: {
      sessionTimeoutMs: number('share.session.timeout.ms'),
      heartbeatIntervalMs: number('share.heartbeat.interval.ms'),
      recordLockDurationMs: number('share.record.lock.duration.ms'),
      deliveryCountLimit: number('share.delivery.count.limit'),
      maxRecordLocks: number('share.partition.max.record.locks'),
      autoOffsetReset: parseOffsetReset(configs?.get('share.auto.offset.reset') ?? ''),
      isolationLevel:
        configs?.get('share.isolation.level') === 'read_committed' ? 'read_committed' : 'read_uncommitted',
      hasIsolationLevel: configs?.has('share.isolation.level') === true,
      isRenewEnabled: configs?.get('share.renew.acknowledge.enable') !== 'false',
      backoff: backoffOf(configs),
      deadLetter: deadLetterConfigOf(configs),
    },
  }
}

function backoffOf(configs: Configs | undefined): BackoffConfig | null {
  const value = (name: keyof typeof jobQueueRows) => configs?.get(name) ?? jobQueueRows[name].default
  const delayMs = Number(value('lograft.share.backoff.ms'))
  if (delayMs === 0) return null
  return {
    type: value('lograft.share.backoff.type') === 'fixed' ? 'fixed' : 'exponential',
    delayMs,
    maxMs: Math.max(delayMs, Number(value('lograft.share.backoff.max.ms'))),
    jitter: Number(value('lograft.share.backoff.jitter')),
  }
}

export function deadLetterConfigOf(configs: Configs | undefined): DeadLetterConfig | null {
  const topic = configs?.get(deadLetterTopicConfig) ?? ''
  if (topic === '') return null
  return { topic, copiesRecord: configs?.get(copyRecordConfig) !== 'false' }
}

function whyUnknown(name: string): string {
  if (name.startsWith('streams.')) return 'is for streams groups, which are not supported'
  return 'is not a group config'
}

/** Checks a config by itself, and returns its value as it is stored. @throws Refused INVALID_CONFIG */
export function storedGroupConfig(name: string, value: string): string {
  const config = groupConfigRows.get(name)
  if (config === undefined) throw invalidSetting(name, whyUnknown(name))
  if (config === assignmentInterval && Number(value) > 0)
    throw invalidSetting(name, 'must be 0: a new assignment is computed as soon as the group changes')
  const stored = canonicalText(name, config, value)
  if (name === 'share.auto.offset.reset' && parseOffsetReset(stored) === null) {
    throw invalidSetting(
      name,
      `must be earliest, latest, or a duration such as by_duration:PT1H, not '${value}'`,
    )
  }
  return stored
}

/**
 * Checks new values against the bounds of this broker, and against the configs that the group keeps.
 * @throws Refused INVALID_CONFIG
 */
export function checkGroupConfigs(settings: Settings, kept: Configs, set: Configs): void {
  const configs = new Map(kept)
  for (const [name, value] of set) {
    const stored = storedGroupConfig(name, value)
    configs.set(name, stored)
    if (!isInherited(name)) continue
    const { min, max } = inherited[name]
    if (Number(stored) < settings.get(min))
      throw invalidSetting(name, `must be at least ${settings.get(min)} (${min}), not ${stored}`)
    if (Number(stored) > settings.get(max))
      throw invalidSetting(name, `must be at most ${settings.get(max)} (${max}), not ${stored}`)
  }
  const config = groupConfigOf(settings, configs)
  for (const type of ['consumer', 'share'] as const) {
    const { sessionTimeoutMs, heartbeatIntervalMs } = config[type]
    if (sessionTimeoutMs > heartbeatIntervalMs) continue
    throw invalidSetting(
      `${type}.session.timeout.ms`,
      `(${sessionTimeoutMs}) must be greater than ${type}.heartbeat.interval.ms (${heartbeatIntervalMs})`,
    )
  }
}

/** The format of Java's Duration.parse, in which each part has a sign of its own. */
const durationPattern =
  /^([+-]?)P(?=.)(?:([+-]?\d+)D)?(?:T(?=.)(?:([+-]?\d+)H)?(?:([+-]?\d+)M)?(?:([+-]?\d+(?:[.,]\d{0,9})?)S)?)?$/i

/** Returns null for an invalid value. */
function parseOffsetReset(value: string): ShareOffsetReset | null {
  if (value === 'earliest' || value === 'latest') return value
  const match = durationPattern.exec(/^by_duration:(.*)$/.exec(value)?.[1] ?? '')
  if (match === null) return null
  const [, sign, days = 0, hours = 0, minutes = 0, seconds = '0'] = match
  const total =
    ((Number(days) * 24 + Number(hours)) * 60 + Number(minutes)) * 60 + Number(seconds.replace(',', '.'))
  const ms = Math.round((sign === '-' ? -total : total) * 1000)
  return ms >= 0 && Number.isFinite(ms) ? ms + 0 : null
}
