/**
 * Decides who may use the routes for users, ACLs, quotas and broker configs. HTTP can admit callers whom the Kafka
 * listeners reject. If ACLs were the only check, such a caller could create a user, and sign in to a listener with it.
 */
import { clientAuthOf, isOpen } from '../../config/exposure.ts'
import { httpUserListeners, isReachableFrom } from '../../config/http-listener.ts'
import { HttpProblem } from '../problem.ts'
import { type HttpIdentity, tokenPrincipal } from './authentication.ts'
import type { HttpExposure } from './security.ts'

type Identity = Pick<HttpIdentity, 'principal' | 'method'>

/** Whether the caller is eligible. It still needs the route's ACL. */
export function mayAdminister(identity: Identity, exposure: HttpExposure): boolean {
  if (areListenersOpen(exposure)) return true
  if (identity.method === 'anonymous') return false
  return deniesByDefault(exposure) || isKafkaUser(identity, exposure)
}

/** @throws HttpProblem 403 */
export function requireAdministrator(identity: Identity, exposure: HttpExposure): void {
  if (mayAdminister(identity, exposure)) return
  const alternative =
    identity.method === 'anonymous' ? '' : ', or grant access with an authorizer that denies by default'
  throw new HttpProblem(
    403,
    'Forbidden',
    `${identity.principal} is admitted only by HTTP, and has no access to users, ACLs, quotas and broker configs: ` +
      `authenticate as a user of a Kafka listener${alternative}`,
    'CLUSTER_AUTHORIZATION_FAILED',
  )
}

/** One open listener among secured ones is not enough, because a firewall usually hides it. */
const areListenersOpen = ({ host, settings, listeners }: HttpExposure): boolean =>
  listeners.every((listener) => isOpen(settings, listener)) &&
  listeners.some((listener) => isReachableFrom(host, listener.host))

/** Whether every permission is one that an operator has granted. */
const deniesByDefault = ({ settings }: HttpExposure): boolean =>
  settings.get('authorizer.class.name') !== '' && !settings.get('allow.everyone.if.no.acl.found')

/** Whether a listener is certain to accept the credentials that HTTP has verified. */
function isKafkaUser({ principal, method }: Identity, { settings, listeners }: HttpExposure): boolean {
  const isSet = (pattern: RegExp): boolean => settings.scopedNames.some(({ name }) => pattern.test(name))
  const inheritsTrust =
    settings.get('lograft.http.tls').toLowerCase() !== 'false' &&
    !isSet(/^listener\.name\.http\.ssl\.(truststore\.|principal\.|client\.auth)/)
  if (method === 'certificate') return inheritsTrust && listeners.some(({ protocol }) => protocol === 'SSL')
  if (principal === tokenPrincipal || isSet(/^listener\.name\.http\.(.+\.)?sasl\./)) return false
  return (
    inheritsTrust ||
    httpUserListeners(settings, listeners).every((one) => clientAuthOf(settings, one) !== 'required')
  )
}
