/** SCRAM users. Kafka has a credential for each mechanism, and changes one credential of a user at a time. */
import { type Admin, KafkaError, type ScramUser } from '../../client/client.ts'
import { type ScramMechanism, scramMechanismNames } from '../protocol/scram.ts'

export interface PasswordChange {
  readonly password: string
  /** By default those that the user has, and all for a new user. */
  readonly mechanisms?: readonly ScramMechanism[] | undefined
  /** By default each credential keeps its own. */
  readonly iterations?: number | undefined
}

/** Returns the user with all its credentials, or `only` that of one mechanism. An unknown user has none. */
export async function describeUser(admin: Admin, user: string, only?: ScramMechanism): Promise<ScramUser> {
  const found = await admin.describeUserScramCredentials([user]).catch((error: unknown) => {
    if (error instanceof KafkaError && error.code === 'RESOURCE_NOT_FOUND') return []
    throw error
  })
  const all = found.flatMap(({ credentials }) => credentials)
  return { user, credentials: all.filter(({ mechanism }) => mechanism === (only ?? mechanism)) }
}

/**
 * Replaces the described credentials, and returns the mechanisms that have the new password. Deletions come last, so
 * that a failure locks nobody out.
 */
export async function setPassword(
  admin: Admin,
  { user, credentials }: ScramUser,
  change: PasswordChange,
): Promise<readonly ScramMechanism[]> {
  const before = new Map(credentials.map(({ mechanism, iterations }) => [mechanism, iterations]))
  const { password, mechanisms = before.size > 0 ? [...before.keys()] : scramMechanismNames } = change
  for (const mechanism of mechanisms) {
    const iterations = change.iterations ?? before.get(mechanism)
    await admin.setScramCredential({ user, mechanism, password, iterations })
  }
  for (const mechanism of before.keys())
    if (!mechanisms.includes(mechanism)) await admin.deleteScramCredential({ user, mechanism })
  return mechanisms
}
