/** The drafts of JSON Schema, and the validators of values that the client and the registry share. */
import { Ajv, type ErrorObject, type Options } from 'ajv'
import { Ajv2019 } from 'ajv/dist/2019.js'
import { Ajv2020 } from 'ajv/dist/2020.js'

export interface Dialect {
  /** Before draft 2019-09, the keywords next to `$ref` are ignored, and so are `unevaluatedProperties` and its like. */
  readonly hasLoneReferences: boolean
  create(options?: Options): Ajv
}

const lenient = { strict: false, validateFormats: false }

const draft2020: Dialect = {
  hasLoneReferences: false,
  create: (more) => new Ajv2020({ ...lenient, ...more }),
}
const draft2019: Dialect = {
  hasLoneReferences: false,
  create: (more) => new Ajv2019({ ...lenient, ...more }),
}
/** Earlier drafts ignore what draft 7 adds, so it stands for them, too. */
const draft7: Dialect = { hasLoneReferences: true, create: (more) => new Ajv({ ...lenient, ...more }) }

export function dialectOf(root: unknown): Dialect {
  const name = (root as { readonly $schema?: unknown } | null)?.$schema
  if (typeof name !== 'string') return draft7
  return name.includes('draft/2020-12/') ? draft2020 : name.includes('draft/2019-09/') ? draft2019 : draft7
}

export function describeViolation(error: ErrorObject | undefined): string {
  const path = error?.instancePath.slice(1).replaceAll('/', '.') || 'the value'
  const extra: unknown = error?.params.additionalProperty ?? error?.params.unevaluatedProperty
  return `${path} ${error?.message}${typeof extra === 'string' ? ` (${JSON.stringify(extra)})` : ''}`
}

export function createValidator(root: unknown): Ajv {
  // Patterns that were written for Java often have escapes that are errors with the flag u, such as \-.
  const regExp = (pattern: string, flags: string): RegExp => {
    try {
      return new RegExp(pattern, flags)
    } catch {
      return new RegExp(pattern)
    }
  }
  return dialectOf(root).create({
    validateSchema: false,
    ownProperties: true,
    logger: false,
    // Without it, 0.07 is not a multiple of 0.01.
    multipleOfPrecision: 9,
    code: { regExp: Object.assign(regExp, { code: 'regExp' }) },
  })
}
