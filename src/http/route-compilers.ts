/**
 * Compiles the validator and the serializer of a route when a request needs them. Fastify would compile those of
 * all routes at its start, which stops the event loop, and with it all clients of the broker, for 250 ms.
 */
import validators, { type RouteDefinition, type ValidatorFactory } from '@fastify/ajv-compiler'
import serializers, { type SerializerFactory } from '@fastify/fast-json-stringify-compiler'
import type { AnyValidateFunction } from 'ajv/dist/core.js'
import { convertScalars, type TypedSchema } from './scalar-conversion.ts'

const buildValidator: ValidatorFactory = (schemas, options) => {
  const compile = validators()(schemas, options)
  return (route: RouteDefinition) => {
    let compiled: AnyValidateFunction | null = null
    const validate = (data: unknown): unknown => {
      compiled ??= compile(route)
      convertScalars(route.schema as TypedSchema, data, route.httpPart === 'querystring')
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

export const routeCompilers = { buildValidator, buildSerializer }
