/**
 * Compiles the validator and the serializer of a route when a request needs them. Fastify would compile those of
 * all routes at its start, which stops the event loop, and with it all clients of the broker, for 250 ms.
 */
import validators, { type RouteDefinition, type ValidatorFactory } from '@fastify/ajv-compiler'
import serializers, { type SerializerFactory } from '@fastify/fast-json-stringify-compiler'
import type { AnyValidateFunction } from 'ajv/dist/core.js'
import type { FastifySchemaValidationError } from 'fastify'
import { unitAdvice } from '../base/units.ts'
import type { Clock } from '../io/world.ts'
import { timeForms } from './routes/schemas.ts'
import { convertScalars, type TypedSchema } from './scalar-conversion.ts'

const validatorFactory =
  (clock: Clock): ValidatorFactory =>
  (schemas, options) => {
    const compile = validators()(schemas, options)
    return (route: RouteDefinition) => {
      let compiled: AnyValidateFunction | null = null
      const validate = (data: unknown): unknown => {
        compiled ??= compile(route)
        convertScalars(route.schema as TypedSchema, data, route.httpPart === 'querystring', clock.now())
        const isValid = compiled(data)
        // Fastify reads the errors from the function that it has called.
        validate.errors = compiled.errors
        return isValid
      }
      validate.errors = null as AnyValidateFunction['errors']
      return validate as AnyValidateFunction
    }
  }

const buildSerializer: SerializerFactory = (schemas, options) => {
  const compile = serializers()(schemas, options)
  return (route) => {
    let serialize: ReturnType<typeof compile> | null = null
    return (document) => {
      serialize ??= compile(route)
      return serialize(document)
    }
  }
}

export const routeCompilers = (clock: Clock) => ({ buildValidator: validatorFactory(clock), buildSerializer })

/** A validation error, with the field that Ajv's option `verbose` adds. */
interface ValidationError extends FastifySchemaValidationError {
  readonly parentSchema?: TypedSchema
}

/** Turns the errors of schema validation into a sentence that names the field and what it accepts. */
export function validationError(errors: readonly ValidationError[], part: string): Error {
  // Each branch of a union reports an error. Show the deepest ones, and prefer those that are not about the type.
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
  if ((keyword === 'minLength' || keyword === 'minItems') && params.limit === 1) return 'must not be empty'
  if (keyword === 'maxLength') return `must have at most ${params.limit} characters`
  if (keyword === 'maxItems') return `must have at most ${params.limit} items`
  if (keyword === 'minimum') return `must be at least ${params.limit}`
  if (keyword === 'maximum') return `must be at most ${params.limit}`
  const unit = keyword === 'type' ? parentSchema?.['x-unit'] : undefined
  if (unit === 'time') return `must be ${timeForms}${part === 'querystring' ? ' (in a URL, + is %2B)' : ''}`
  if (unit !== undefined) return `${message}; ${unitAdvice(unit)}`
  if (keyword !== 'additionalProperties') return message ?? 'is invalid'
  const known = Object.keys(parentSchema?.properties ?? {}).join(', ')
  const noun = part === 'querystring' ? 'parameter' : 'field'
  return `has the unknown ${noun} '${String(params.additionalProperty).slice(0, 100)}' (it accepts ${known || 'none'})`
}
