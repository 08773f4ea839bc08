/**
 * SCRAM users that a broker's own settings create: the first ones of a cluster, and those of an operator who has lost
 * all passwords. The notation is that of `kafka-storage.sh format --add-scram` (KIP-900).
 */
import type { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Settings } from '../../config/settings.ts'
import { invalidSetting } from '../../config/values.ts'
import type { Random } from '../../io/world.ts'
import { allScramCredentials, type ScramCredential } from '../../machines/security/scram-credentials.ts'
import {
  isScramMechanism,
  type ScramMechanism,
  scramIterations,
  scramKeys,
  scramMechanisms,
  scramSaltOf,
} from '../../protocol/scram.ts'
import { saltedPasswordOf } from './hashing.ts'
import type { ScramImage } from './scram-store.ts'

export interface ConfiguredUser {
  readonly user: string
  readonly mechanism: ScramMechanism
  readonly iterations: number
  readonly salt: Buffer | null
  /** The password in clear, or the salted password as a Buffer. */
  readonly password: string | Buffer
}

export interface ScramCluster {
  readonly image: ScramImage
  readonly controller: {
    setScramCredentials(change: {
      credentials: readonly ScramCredential[]
      isInitial: boolean
    }): Promise<boolean>
  }
  event(event: BrokerEvent): void
}

const initialSetting = 'lograft.scram.initial.users'
const resetSetting = 'lograft.scram.reset.users'

export class ConfiguredUsers {
  readonly #initial: readonly ConfiguredUser[]
  readonly #reset: readonly ConfiguredUser[]
  readonly #random: Random

  /** @throws Refused INVALID_CONFIG */
  constructor(settings: Settings, random: Random) {
    this.#initial = parseScramUsers(initialSetting, settings.get(initialSetting))
    this.#reset = parseScramUsers(resetSetting, settings.get(resetSetting))
    this.#random = random
  }

  /** To be called when the broker has joined its cluster. @throws Refused when the controller cannot be reached */
  async apply(cluster: ScramCluster, requiresScram: boolean): Promise<void> {
    const isFirst = cluster.image.scram.decoyKey.length === 0
    if (isFirst && (await this.#set(cluster, this.#initial, true))) {
      const message = `created the first SCRAM users, ${namesOf(this.#initial)}; ${initialSetting} has no effect from now on and can be removed`
      cluster.event({ level: 'info', event: 'scram.initialized', message })
    }
    if (await this.#set(cluster, this.#reset, false)) {
      const message = `the passwords of ${namesOf(this.#reset)} were reset; remove ${resetSetting} now, or every start resets them again`
      cluster.event({ level: 'warn', event: 'scram.reset', message })
    }
    if (requiresScram && allScramCredentials(cluster.image.scram).length === 0) {
      const message = `a listener accepts only SCRAM, but no user has a credential, so nobody can authenticate there: create one with \`lograft user create\` on another listener, or with ${isFirst ? initialSetting : resetSetting}`
      cluster.event({ level: 'warn', event: 'scram.no.users', message })
    }
  }

  async #set(cluster: ScramCluster, users: readonly ConfiguredUser[], isInitial: boolean): Promise<boolean> {
    if (users.length === 0) return false
    const credentials: ScramCredential[] = []
    for (const user of users) credentials.push(await this.#credentialOf(user))
    return await cluster.controller.setScramCredentials({ credentials, isInitial })
  }

  async #credentialOf({ password, ...named }: ConfiguredUser): Promise<ScramCredential> {
    const salted = { ...named, salt: named.salt ?? scramSaltOf(this.#random.bytes(32)) }
    const saltedPassword = typeof password === 'string' ? await saltedPasswordOf(password, salted) : password
    return { ...salted, ...scramKeys(named.mechanism, saltedPassword) }
  }
}

function namesOf(users: readonly ConfiguredUser[]): string {
  return users.map(({ user, mechanism }) => `${JSON.stringify(user)} (${mechanism})`).join(', ')
}

/** @throws Refused INVALID_CONFIG, which names the number of the entry and quotes nothing */
export function parseScramUsers(setting: string, text: string): ConfiguredUser[] {
  const users: ConfiguredUser[] = []
  const entryStart = /\s*([\w-]+)\s*=\s*\[/y
  const field = /\s*(\w+)\s*=\s*(?:"([^"]*)"\s*|([^,\]"]*))(,|\]\s*,?\s*)/y
  const refuse = (problem: string) =>
    invalidSetting(setting, `has an invalid entry, number ${users.length + 1}: ${problem}`)
  const notation = `write SCRAM-SHA-256=[name=NAME,password=PASSWORD], with double quotes around a value that contains ',' or ']'`
  for (let at = 0; at < text.length; at = field.lastIndex) {
    entryStart.lastIndex = at
    const mechanism = entryStart.exec(text)?.[1] ?? ''
    if (!isScramMechanism(mechanism)) throw refuse(notation)
    const fields = new Map<string, string>()
    field.lastIndex = entryStart.lastIndex
    for (let isLast = false; !isLast;) {
      const [, name, quoted, bare = '', end] = field.exec(text) ?? []
      if (name === undefined || fields.has(name)) throw refuse(notation)
      fields.set(name, quoted ?? bare.trim())
      isLast = end !== ','
    }
    users.push(configuredUser(mechanism, fields, refuse))
  }
  return users
}

function configuredUser(
  mechanism: ScramMechanism,
  fields: ReadonlyMap<string, string>,
  refuse: (problem: string) => Refused,
): ConfiguredUser {
  const known = ['name', 'password', 'iterations', 'salt', 'saltedpassword']
  if ([...fields.keys()].some((name) => !known.includes(name)))
    throw refuse(`its fields must be among ${known.join(', ')}`)
  const [user = '', password = '', count, salt, salted] = known.map((name) => fields.get(name))
  const { min, max } = scramIterations
  const iterations = Number(count ?? min)
  if (user === '') throw refuse('it has no name')
  if (!Number.isInteger(iterations) || iterations < min || iterations > max)
    throw refuse(`iterations must be from ${min} to ${max}`)
  if ((password === '') === (salted === undefined))
    throw refuse('it needs either a password or a saltedpassword')
  if ([salt, salted].some((value) => value !== undefined && !/^[A-Za-z\d+/]+={0,2}$/.test(value)))
    throw refuse('salt and saltedpassword must be in base64')
  const configured = {
    user,
    mechanism,
    iterations,
    salt: salt === undefined ? null : Buffer.from(salt, 'base64'),
  }
  if (salted === undefined) return { ...configured, password }
  const saltedPassword = Buffer.from(salted, 'base64')
  const { keyBytes } = scramMechanisms[mechanism]
  if (salt === undefined || saltedPassword.length !== keyBytes)
    throw refuse(`a saltedpassword has ${keyBytes} bytes and needs its salt`)
  return { ...configured, password: saltedPassword }
}
