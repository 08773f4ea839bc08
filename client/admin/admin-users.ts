/** The SCRAM credentials of users. A password is salted here and never sent. @source KIP-554 */
import { AlterUserScramCredentials } from '../../src/protocol/apis/alter-user-scram-credentials.ts'
import { DescribeUserScramCredentials } from '../../src/protocol/apis/describe-user-scram-credentials.ts'
import type { RequestInput } from '../../src/protocol/notation.ts'
import {
  isScramMechanism,
  type ScramMechanism,
  scramIterations,
  scramMechanismNames,
  scramMechanismOfType,
  scramMechanisms,
} from '../../src/protocol/scram.ts'
import { expectNoError, InvalidArgument, type KafkaError, throwErrors } from '../base/errors.ts'
import { checkList, checkOptions } from '../base/options.ts'
import type { Cluster } from '../connection/cluster.ts'
import { newScramSalt, saltPassword } from '../security/scram.ts'
import { itemResult, retryFailedItems } from './item-results.ts'

export interface ScramCredentialName {
  readonly user: string
  readonly mechanism: ScramMechanism
}

export interface NewScramCredential extends ScramCredentialName {
  readonly password: string
  /** From 4096, the default, to 16384. */
  readonly iterations?: number | undefined
}

export interface ScramUser {
  readonly user: string
  readonly credentials: readonly { readonly mechanism: ScramMechanism; readonly iterations: number }[]
}

export function describeUserScramCredentials(
  cluster: Cluster,
  users: readonly string[] | null,
): Promise<ScramUser[]> {
  const what = 'SCRAM credentials'
  if (users !== null) checkList('describeUserScramCredentials', users)
  // Send no request for an empty list, which the protocol reads as all users.
  if (users?.length === 0) return Promise.resolve([])
  // Request all users with an empty list instead of null: Kafka 4.3 never responds when it denies a request with null.
  const request = { users: [...new Set(users ?? [])].map((name) => ({ name: checkUser(name) })) }
  return cluster.retry(what, async () => {
    const { errorCode, errorMessage, results } = await cluster.request(
      'controller',
      DescribeUserScramCredentials,
      request,
    )
    expectNoError(errorCode, what, errorMessage)
    throwErrors(results.flatMap((row) => itemResult(row, row, `user ${row.user}`).error ?? []))
    return results
      .map(({ user, credentialInfos }) => ({
        user,
        credentials: credentialInfos
          .toSorted((a, b) => a.mechanism - b.mechanism)
          .flatMap(({ mechanism: type, iterations }) => {
            const mechanism = scramMechanismOfType(type)
            return mechanism === undefined ? [] : { mechanism, iterations }
          }),
      }))
      .sort((a, b) => (a.user < b.user ? -1 : 1))
  })
}

export async function setScramCredential(cluster: Cluster, credential: NewScramCredential): Promise<void> {
  checkOptions('setScramCredential', credential, ['user', 'mechanism', 'password', 'iterations'])
  const named = wireNameOf(credential)
  const { mechanism, password, iterations = scramIterations.min } = credential
  const { min, max } = scramIterations
  if (typeof password !== 'string' || password === '')
    throw new InvalidArgument('password must be a non-empty string')
  if (!Number.isInteger(iterations) || iterations < min || iterations > max)
    throw new InvalidArgument(`iterations must be a whole number from ${min} to ${max}`)
  const salt = newScramSalt()
  const saltedPassword = await saltPassword(mechanism, password, { salt, iterations })
  await alter(cluster, named.name, {
    deletions: [],
    upsertions: [{ ...named, iterations, salt, saltedPassword }],
  })
}

export async function deleteScramCredential(
  cluster: Cluster,
  credential: ScramCredentialName,
): Promise<void> {
  checkOptions('deleteScramCredential', credential, ['user', 'mechanism'])
  const named = wireNameOf(credential)
  await alter(cluster, named.name, { deletions: [named], upsertions: [] })
}

function alter(
  cluster: Cluster,
  user: string,
  request: RequestInput<typeof AlterUserScramCredentials>,
): Promise<void> {
  const what = `user ${user}`
  const attempt = async () => {
    const { results } = await cluster.request('controller', AlterUserScramCredentials, request)
    return [itemResult(user, results[0], what)]
  }
  const isDeleted = ({ code }: KafkaError): boolean => code === 'RESOURCE_NOT_FOUND'
  return retryFailedItems(cluster, what, [user], attempt, isDeleted)
}

function wireNameOf({ user, mechanism }: ScramCredentialName): { name: string; mechanism: number } {
  if (!isScramMechanism(mechanism))
    throw new InvalidArgument(`mechanism must be ${scramMechanismNames.join(' or ')}`)
  return { name: checkUser(user), mechanism: scramMechanisms[mechanism].type }
}

function checkUser(user: string): string {
  if (typeof user !== 'string' || user === '') throw new InvalidArgument('user must be a non-empty string')
  return user
}
