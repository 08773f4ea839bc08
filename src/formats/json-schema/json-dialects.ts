/** The drafts of JSON Schema. */
import { Ajv, type Options } from 'ajv'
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
/**
 * This dialect also validates schemas that name an earlier draft, or none. Draft 7 mostly adds keywords to the earlier
 * drafts, so their schemas need no validator of their own.
 */
const draft7: Dialect = { hasLoneReferences: true, create: (more) => new Ajv({ ...lenient, ...more }) }

export function dialectOf(root: unknown): Dialect {
  const name = (root as { readonly $schema?: unknown } | null)?.$schema
  if (typeof name !== 'string') return draft7
  return name.includes('draft/2020-12/') ? draft2020 : name.includes('draft/2019-09/') ? draft2019 : draft7
}
