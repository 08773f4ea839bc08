/** The controller's decisions on SCRAM credentials. The messages are Kafka's. @source ScramControlManager */
import { Refused } from '../../base/errors.ts'
import { scramIterations } from '../../protocol/scram.ts'
import type { ScramChange, ScramCredential } from '../security/scram-credentials.ts'
import type { DeleteScramCredential, SetScramCredentials } from './commands.ts'
import type { ClusterState } from './state.ts'

/** A limit is needed because every broker holds all credentials in memory, and the cluster's image contains them. */
const credentialsPerMechanismMax = 100_000
const userBytesMax = 1024
const saltBytesMax = 1024

/** @throws Refused UNACCEPTABLE_CREDENTIAL */
export function checkScramUser(user: string): void {
  if (user === '') throw unacceptable('Username must not be empty')
  if (Buffer.byteLength(user) > userBytesMax)
    throw unacceptable(`Username must not be longer than ${userBytesMax} bytes`)
}

/** @throws Refused UNACCEPTABLE_CREDENTIAL */
export function checkScramCredential({ user, iterations, salt }: ScramCredential): void {
  checkScramUser(user)
  if (iterations < scramIterations.min) throw unacceptable('Too few iterations')
  if (iterations > scramIterations.max) throw unacceptable('Too many iterations')
  if (salt.length > saltBytesMax) throw unacceptable(`Salt must not be longer than ${saltBytesMax} bytes`)
}

export function setScramCredentials(
  state: Readonly<ClusterState>,
  { credentials, isInitial, freshDecoyKey }: SetScramCredentials,
): { changes: ScramChange[]; reply: { isApplied: boolean } } {
  const isFirst = state.scram.decoyKey.length === 0
  if (isInitial && !isFirst) return { changes: [], reply: { isApplied: false } }
  for (const credential of credentials) {
    checkScramCredential(credential)
    const users = state.scram.credentials[credential.mechanism]
    if (users.size >= credentialsPerMechanismMax && !users.has(credential.user)) {
      const detail = `${users.size} users have a ${credential.mechanism} credential, which is the limit: delete unused ones`
      throw new Refused('POLICY_VIOLATION', detail)
    }
  }
  const decoyKey = isFirst ? freshDecoyKey : state.scram.decoyKey
  return {
    changes: credentials.map((credential) => ({ type: 'scramCredentialSet', credential, decoyKey })),
    reply: { isApplied: true },
  }
}

export function deleteScramCredential(
  state: Readonly<ClusterState>,
  { user, mechanism }: DeleteScramCredential,
): { changes: ScramChange[]; reply: null } {
  if (!state.scram.credentials[mechanism].has(user))
    throw new Refused('RESOURCE_NOT_FOUND', 'Attempt to delete a user credential that does not exist')
  return { changes: [{ type: 'scramCredentialDeleted', user, mechanism }], reply: null }
}

const unacceptable = (detail: string) => new Refused('UNACCEPTABLE_CREDENTIAL', detail)
