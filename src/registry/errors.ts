/**
 * The errors of a schema registry: clients tell them apart by `error_code`.
 * @source https://docs.confluent.io/platform/current/schema-registry/develop/api.html
 */

export class RegistryError extends Error {
  override name = 'RegistryError'
  constructor(
    readonly errorCode: number,
    message: string,
  ) {
    super(message)
  }

  /** The first three digits of the error code. */
  get status(): number {
    return Number(String(this.errorCode).slice(0, 3))
  }
}

export const subjectNotFound = (subject: string) =>
  new RegistryError(40401, `Subject '${subject}' not found.`)
export const versionNotFound = (version: number | string) =>
  new RegistryError(40402, `Version ${version} not found.`)
export const schemaNotFound = (id?: number) =>
  new RegistryError(40403, id === undefined ? 'Schema not found' : `Schema ${id} not found`)
export const notPermitted = (why: string) => new RegistryError(42205, why)
export const invalidSchema = (why: string) => new RegistryError(42201, `Invalid schema: ${why}`)
