/**
 * The interface that zod, valibot, ArkType and other validators share.
 * @source https://standardschema.dev
 */
import { SerdeFailed } from './errors.ts'

export interface StandardSchema<T = unknown> {
  readonly '~standard': {
    readonly validate: (value: unknown) => Validation<T> | Promise<Validation<T>>
  }
}

type Validation<T> =
  { readonly value: T; readonly issues?: undefined } | { readonly issues: readonly Issue[] }

interface Issue {
  readonly message: string
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined
}

/** The message of an error quotes so many issues. */
const quotedMax = 5

/** ArkType's schemas are functions. */
export function isStandardSchema(given: unknown): given is StandardSchema {
  return typeof (given as Partial<StandardSchema> | null | undefined)?.['~standard']?.validate === 'function'
}

/** Returns the schema's output. @throws SerdeFailed, whose `cause` has all issues */
export function parseWith<T>(schema: StandardSchema<T>, value: unknown): T | Promise<T> {
  const validation = schema['~standard'].validate(value)
  return 'then' in validation ? validation.then(outputOf) : outputOf(validation)
}

function outputOf<T>(validation: Validation<T>): T {
  if (validation.issues === undefined) return validation.value
  const { issues } = validation
  const quoted = Array.from(issues.slice(0, quotedMax), ({ message, path = [] }) => {
    const names = Array.from(path, (step) => String(typeof step === 'object' ? step.key : step))
    return names.length === 0 ? message : `${names.join('.')}: ${message}`
  })
  const more = issues.length > quotedMax ? `; and ${issues.length - quotedMax} more` : ''
  throw new SerdeFailed(`${quoted.join('; ')}${more}`, { cause: issues })
}
