/** The SCRAM credentials of users, as part of the cluster's state. @source KIP-554 */

import { unpooledCopy } from '../../base/buffer-pool.ts'
import { UpgradeRequired } from '../../base/errors.ts'
import { array, bytes, type Decoded, int8, int32, string } from '../../protocol/notation.ts'
import {
  type ScramKeys,
  type ScramMechanism,
  scramMechanismNames,
  scramMechanismOfType,
  scramMechanisms,
} from '../../protocol/scram.ts'

/** A user's credential. It is immutable: a new password is a new object. */
export interface ScramCredential extends ScramKeys {
  readonly user: string
  readonly mechanism: ScramMechanism
  readonly iterations: number
  readonly salt: Buffer
}

export interface ScramState {
  /** The credentials by mechanism and user, in the order of their creation. */
  readonly credentials: { readonly [M in ScramMechanism]: Map<string, ScramCredential> }
  /**
   * The secret from which all brokers derive the same salt for an unknown user. It is created with the first
   * credential and stays, so it is empty exactly if the cluster has never had one.
   */
  readonly decoyKey: Buffer
}

export type ScramChange =
  | { readonly type: 'scramCredentialSet'; readonly credential: ScramCredential; readonly decoyKey: Buffer }
  | { readonly type: 'scramCredentialDeleted'; readonly user: string; readonly mechanism: ScramMechanism }

export function emptyScramState(decoyKey: Buffer = Buffer.alloc(0)): ScramState {
  return { credentials: { 'SCRAM-SHA-256': new Map(), 'SCRAM-SHA-512': new Map() }, decoyKey }
}

/** Changes the maps of `state` in place. */
export function applyScramChange(state: ScramState, change: ScramChange): ScramState {
  if (change.type === 'scramCredentialDeleted') {
    state.credentials[change.mechanism].delete(change.user)
    return state
  }
  const { credential, decoyKey } = change
  state.credentials[credential.mechanism].set(credential.user, credential)
  return { ...state, decoyKey }
}

export function allScramCredentials({ credentials }: ScramState): ScramCredential[] {
  return scramMechanismNames.flatMap((mechanism) => [...credentials[mechanism].values()])
}

export const scramNameShape = { user: string, mechanism: int8 } as const
export const scramCredentialShape = {
  ...scramNameShape,
  iterations: int32,
  salt: bytes,
  storedKey: bytes,
  serverKey: bytes,
} as const
export const scramImageShape = { decoyKey: bytes, credentials: array(scramCredentialShape) } as const

export function withMechanismType<T extends { readonly mechanism: ScramMechanism }>(value: T) {
  return { ...value, mechanism: scramMechanisms[value.mechanism].type }
}

export function withMechanismName<T extends { readonly mechanism: number }>(fields: T) {
  const { mechanism: type, ...rest } = fields
  const mechanism = scramMechanismOfType(type)
  if (mechanism === undefined) throw new UpgradeRequired(`a SCRAM credential of type ${type}`)
  return { ...rest, mechanism }
}

/** Converts a decoded credential. It copies the bytes, which are slices of a buffer that will be reused. */
export function scramCredentialOf(fields: Decoded<typeof scramCredentialShape>): ScramCredential {
  return {
    ...withMechanismName(fields),
    salt: unpooledCopy(fields.salt),
    storedKey: unpooledCopy(fields.storedKey),
    serverKey: unpooledCopy(fields.serverKey),
  }
}

export function scramImageOf(state: ScramState) {
  return { decoyKey: state.decoyKey, credentials: allScramCredentials(state).map(withMechanismType) }
}

export function scramStateOf(image: Decoded<typeof scramImageShape>): ScramState {
  const state = emptyScramState(unpooledCopy(image.decoyKey))
  for (const credential of image.credentials.map(scramCredentialOf))
    state.credentials[credential.mechanism].set(credential.user, credential)
  return state
}
