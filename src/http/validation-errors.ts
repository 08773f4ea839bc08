/** Turns the errors of schema validation into a sentence that names the field and what it accepts. */
import type { FastifySchemaValidationError } from 'fastify'

/** With Ajv's option `verbose`. */
interface ValidationError extends FastifySchemaValidationError {
  readonly parentSchema?: { readonly properties?: object }
}

export function validationError(errors: readonly ValidationError[], part: string): Error {
  // Each branch of a union reports an error. A branch of the right type says more than the others.
  const causes = errors.filter(({ keyword }) => keyword !== 'anyOf')
  const depth = Math.max(...causes.map(({ instancePath }) => instancePath.length))
  const deepest = causes.filter(({ instancePath }) => instancePath.length === depth)
  const isSpecific = ({ keyword }: ValidationError) => !['type', 'const', 'enum'].includes(keyword)
  const shown = deepest.some(isSpecific) ? deepest.filter(isSpecific) : deepest
  const reasons = new Set(shown.map((error) => reasonOf(error, part)))
  return new Error(`${part}${shown[0]?.instancePath ?? ''} ${[...reasons].join(', or ')}`)
}

function reasonOf({ keyword, params, message, parentSchema }: ValidationError, part: string): string {
  if (keyword === 'const') return `must be ${JSON.stringify(params.allowedValue)}`
  if (keyword === 'enum') return `must be one of ${(params.allowedValues as unknown[]).join(', ')}`
  if (keyword !== 'additionalProperties') return message ?? 'is invalid'
  const known = Object.keys(parentSchema?.properties ?? {}).join(', ')
  const noun = part === 'querystring' ? 'parameter' : 'field'
  return `has the unknown ${noun} '${String(params.additionalProperty).slice(0, 100)}' (it accepts ${known || 'none'})`
}
