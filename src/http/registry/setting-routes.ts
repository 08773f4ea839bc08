/**
 * /config and /mode: the settings of the registry and of single subjects.
 * @source https://docs.confluent.io/platform/current/schema-registry/develop/api.html
 */

import { type Static, type TSchema, Type } from '@sinclair/typebox'
import { onCluster } from '../../base/acl.ts'
import { RegistryError } from '../../registry/errors.ts'
import * as registry from '../../registry/registry.ts'
import { compatibilityLevels, modes, type RegistryRecord } from '../../registry/state.ts'
import type { SchemaStore } from '../../registry/store.ts'
import type { HttpCaller } from '../access/caller.ts'
import { needsCluster, type RouteAccess } from '../access/route-access.ts'
import { needsSubject } from './subject-access.ts'

interface Asked {
  readonly caller: HttpCaller
  readonly write: SchemaStore['write']
  /** '' for the whole registry. */
  readonly subject: string
  readonly flags: { readonly defaultToGlobal: boolean }
  readonly body: never
}

type Route = (
  method: 'GET' | 'PUT' | 'DELETE',
  url: string,
  access: RouteAccess,
  body: TSchema | null,
  answer: (asked: Asked) => unknown,
) => void

type Store = Pick<SchemaStore, 'read'>

/** A setting of the whole registry belongs to the cluster. */
const scopesOf = (path: string) =>
  [
    [path, needsCluster],
    [`${path}/:subject`, needsSubject],
  ] as const

const ConfigChange = Type.Object({
  compatibility: Type.Optional(Type.String()),
  normalize: Type.Optional(Type.Boolean()),
})
const ModeChange = Type.Object({ mode: Type.String() })

export function configRoutes(route: Route, store: Store): void {
  const missing = (subject: string) =>
    new RegistryError(40408, `Subject '${subject}' does not have subject-level compatibility configured`)
  for (const [url, access] of scopesOf('/config')) {
    route('GET', url, access('DescribeConfigs'), null, async ({ subject, flags }) => {
      const state = await store.read()
      if (subject !== '' && !state.configs.has(subject) && !flags.defaultToGlobal) throw missing(subject)
      return registry.configOf(state, subject)
    })
    route('PUT', url, access('AlterConfigs'), ConfigChange, ({ write, subject, body }) => {
      const { compatibility: given, normalize }: Static<typeof ConfigChange> = body
      if (given === undefined && normalize === undefined)
        throw new RegistryError(
          42201,
          "A config needs 'compatibility' or 'normalize': no other setting is supported",
        )
      const compatibility =
        given === undefined ? undefined : valueIn(compatibilityLevels, given, 42203, 'compatibility level')
      return write((state) => {
        registry.checkWritable(state, subject)
        const before = state.configs.get(subject)
        const value = {
          ...before,
          compatibilityLevel: compatibility ?? before?.compatibilityLevel,
          normalize: normalize ?? before?.normalize,
        }
        return { records: [settingRecord('CONFIG', subject, value)], reply: { compatibility, normalize } }
      })
    })
    route('DELETE', url, access('AlterConfigs'), null, ({ write, subject }) =>
      write((state) => {
        registry.checkWritable(state, subject)
        if (subject !== '' && !state.configs.has(subject)) throw missing(subject)
        return {
          records: [settingRecord('CONFIG', subject, null)],
          reply: registry.configOf(state, subject),
        }
      }),
    )
  }
}

export function modeRoutes(route: Route, store: Store): void {
  const missing = (subject: string) =>
    new RegistryError(40409, `Subject '${subject}' does not have subject-level mode configured`)
  for (const [url, access] of scopesOf('/mode')) {
    route('GET', url, access('DescribeConfigs'), null, async ({ subject, flags }) => {
      const state = await store.read()
      if (subject !== '' && !state.modes.has(subject) && !flags.defaultToGlobal) throw missing(subject)
      return { mode: registry.modeOf(state, subject) }
    })
    route('PUT', url, access('AlterConfigs'), ModeChange, ({ caller, write, subject, body }) => {
      const change: Static<typeof ModeChange> = body
      const mode = valueIn(modes, change.mode, 42204, 'mode')
      // An import chooses ids, which all subjects share.
      if (mode === 'IMPORT') caller.require(onCluster('AlterConfigs'))
      return write(() => ({ records: [settingRecord('MODE', subject, { mode })], reply: { mode } }))
    })
  }
  route('DELETE', '/mode/:subject', needsSubject('AlterConfigs'), null, ({ write, subject }) =>
    write((state) => {
      const mode = state.modes.get(subject)
      if (mode === undefined) throw missing(subject)
      return { records: [settingRecord('MODE', subject, null)], reply: { mode } }
    }),
  )
}

/** Clients write the names of levels and modes in any case. */
function valueIn<Value extends string>(
  values: readonly Value[],
  given: string,
  errorCode: number,
  what: string,
): Value {
  const value = given.toUpperCase()
  const found = values.find((one) => one === value)
  if (found !== undefined) return found
  throw new RegistryError(errorCode, `Invalid ${what} '${value}'. Valid values are ${values.join(', ')}`)
}

const settingRecord = (
  keytype: 'CONFIG' | 'MODE',
  subject: string,
  value: RegistryRecord['value'],
): RegistryRecord => ({ key: { keytype, subject: subject === '' ? null : subject, magic: 0 }, value })
