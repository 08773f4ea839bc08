/** `lograft quota ...` */
import type { QuotaEntity } from '../../../../client/client.ts'
import { parseAmount, unitAdvice, unitOf } from '../../../base/units.ts'
import { CommandError, UsageError } from '../errors.ts'
import { print, printJson, printMessage, printTable } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

interface QuotaFlags extends ClientFlags {
  readonly user?: string
  readonly clientId?: string
  readonly ip?: string
  readonly defaultUser?: boolean
  readonly defaultClientId?: boolean
  readonly defaultIp?: boolean
}

export async function runQuotaSet(pairs: readonly string[], flags: QuotaFlags): Promise<void> {
  const entity = requiredEntity(flags)
  const quotas = parseQuotas(pairs)
  if (entity.user?.startsWith('User:') === true)
    printMessage(
      "lograft: warning: unlike an ACL, a quota names a user without 'User:'; this one includes it",
    )
  await withClient(flags, async (client) => {
    await client.admin().alterClientQuotas(entity, quotas)
    if (flags.json === true) return printJson({ entity, quotas })
    const set = Object.entries(quotas).map(([key, value]) => `${key}=${value}`)
    return print(`set ${set.join(', ')} for ${describe(entity)}`)
  })
}

export function runQuotaList(flags: QuotaFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const found = await client.admin().describeClientQuotas(entityOf(flags))
    if (flags.json === true) {
      for (const one of found) await printJson(one)
      return
    }
    if (found.length === 0) return print('no quotas')
    return printTable(
      ['USER', 'CLIENT ID', 'IP', 'QUOTA', 'VALUE'],
      found.flatMap(({ entity: { user, clientId, ip }, quotas }) =>
        Object.entries(quotas).map((quota) => [...[user, clientId, ip].map(cell), ...quota]),
      ),
    )
  })
}

export async function runQuotaRemove(named: readonly string[], flags: QuotaFlags): Promise<void> {
  const entity = requiredEntity(flags)
  await withClient(flags, async (client) => {
    const admin = client.admin()
    // Check that the quota is set: brokers accept the removal of one that is not, which would hide a typo.
    const [found] = await admin.describeClientQuotas(entity, { strict: true })
    const keys = Object.keys(found?.quotas ?? {})
    const missing = keys.length === 0 ? 'quotas' : named.find((key) => !keys.includes(key))
    if (missing !== undefined)
      throw new CommandError(`${describe(entity)} has no ${missing}: lograft quota list shows what is set`)
    const removed = named.length === 0 ? keys : [...new Set(named)]
    await admin.alterClientQuotas(entity, Object.fromEntries(removed.map((key) => [key, null])))
    if (flags.json === true) return printJson({ entity, removed })
    return print(`removed ${removed.join(', ')} from ${describe(entity)}`)
  })
}

function entityOf(flags: QuotaFlags): QuotaEntity {
  return {
    user: flags.defaultUser === true ? null : flags.user,
    clientId: flags.defaultClientId === true ? null : flags.clientId,
    ip: flags.defaultIp === true ? null : flags.ip,
  }
}

function requiredEntity(flags: QuotaFlags): QuotaEntity {
  const entity = entityOf(flags)
  if (Object.values(entity).some((name) => name !== undefined)) return entity
  throw new UsageError(
    'name the entity of the quota: --user, --client-id, --ip, or one of their --default-... flags',
  )
}

/** Also accepts the comma-separated list of kafka-configs. */
function parseQuotas(pairs: readonly string[]): Record<string, number> {
  const quotas = new Map<string, number>()
  for (const pair of pairs.flatMap((list) => list.split(','))) {
    const [, key = '', text = ''] = /^\s*(\w+)\s*=(.*)$/s.exec(pair) ?? []
    const unit = unitOf(key)
    const value = parseAmount(text, unit)
    if (value === null) {
      const advice = unit === null ? '' : `; ${unitAdvice(unit)}`
      throw new UsageError(
        `'${pair}' must be QUOTA=NUMBER without separators, such as producer_byte_rate=10MiB${advice}`,
      )
    }
    if (quotas.has(key)) throw new UsageError(`${key} is given more than once`)
    quotas.set(key, value)
  }
  return Object.fromEntries(quotas)
}

function cell(name: string | null | undefined): string {
  if (name === undefined) return '-'
  if (name === null) return '<default>'
  return ['', '-', '<default>'].includes(name) ? `'${name}'` : name
}

function describe({ user, clientId, ip }: QuotaEntity): string {
  return Object.entries({ user, 'client id': clientId, address: ip })
    .flatMap(([type, name]) => {
      if (name === undefined) return []
      return name === null ? `the default ${type}` : `${type} '${name}'`
    })
    .join(' with ')
}
