/**
 * The errors of a schema registry: clients tell them apart by `error_code`.
 * @source https://docs.confluent.io/platform/current/schema-registry/develop/api.html
 */

import type { KafkaError } from '../../client/client.ts'
import { isError } from '../base/errors.ts'

export class RegistryError extends Error {
  override name = 'RegistryError'
  readonly errorCode: number

  constructor(errorCode: number, message: string) {
    super(message)
    this.errorCode = errorCode
  }

  /** The first three digits of the error code. */
  get status(): number {
    return Number(String(this.errorCode).slice(0, 3))
  }
}

/** Converts a failure to read or write `_schemas`. A timeout is classified by its cause, the last attempt's error. */
export function storeFailed({ code, cause }: KafkaError, message: string): RegistryError {
  const lastCode = isError(cause) && 'code' in cause ? cause.code : code
  if (lastCode === 'LEADER_NOT_AVAILABLE') return new RegistryError(50004, message)
  return new RegistryError(code === 'REQUEST_TIMED_OUT' ? 50002 : 50001, message)
}

export const subjectNotFound = (subject: string) =>
  new RegistryError(40401, `Subject '${subject}' not found.`)
export const versionNotFound = (version: number | string) =>
  new RegistryError(40402, `Version ${version} not found.`)
export const schemaNotFound = (id?: number | string) =>
  new RegistryError(40403, id === undefined ? 'Schema not found' : `Schema ${id} not found`)
export const notPermitted = (why: string) => new RegistryError(42205, why)
export const invalidSchema = (why: string) => new RegistryError(42201, `Invalid schema: ${why}`)
