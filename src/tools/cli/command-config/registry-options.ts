/** Converts the settings of Confluent's serializers in a client.properties file to options of a `SchemaRegistry`. */
import type { SchemaRegistryOptions } from '../../../../client/client.ts'
import { invalidSetting } from '../../../config/values.ts'
import type { Disk } from '../../../io/world.ts'
import type { ClientProperties } from './client-properties.ts'
import { tlsOptionsOf } from './tls-options.ts'

/** @throws Refused INVALID_CONFIG */
export type RegistrySettings = () => Partial<SchemaRegistryOptions>

const prefix = 'schema.registry.'

/** Returns a function that converts the settings, so that they are checked only by commands that use a registry. */
export function registrySettingsOf(properties: ClientProperties, disk: Disk): RegistrySettings {
  const own = properties.section(
    (name) => name.startsWith(prefix) || /^(basic|bearer)\.auth\./.test(name),
    prefix,
  )
  return () => {
    own.refuseUnless('basic.auth.credentials.source', /^USER_INFO$/i, 'must be USER_INFO')
    own.refuseUnless('bearer.auth.credentials.source', /^STATIC_TOKEN$/i, 'must be STATIC_TOKEN')
    const [url, userInfo, token] = [
      own.get('url'),
      own.get('basic.auth.user.info'),
      own.get('bearer.auth.token'),
    ]
    const [, username, password = ''] = /^([^:]*):(.*)$/s.exec(userInfo) ?? []
    if (userInfo !== '' && username === undefined)
      throw invalidSetting('basic.auth.user.info', 'must be USER:PASSWORD')
    if (userInfo !== '' && token !== '')
      throw invalidSetting(
        'basic.auth.user.info',
        "and 'bearer.auth.token' are mutually exclusive: remove one",
      )
    const tls = own.unused().some((name) => name.startsWith('ssl.')) ? tlsOptionsOf(own, disk) : undefined
    return {
      ...(url !== '' && { url }),
      ...(username !== undefined && { auth: { username, password } }),
      ...(token !== '' && { auth: { token } }),
      ...(tls !== undefined && { tls }),
    }
  }
}
