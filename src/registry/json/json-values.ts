/** Values of JSON Schemas. They are JSON text already, and keep their numbers and their order as written. */
import { isUtf8 } from 'node:buffer'
import { type Context, createContext, Script } from 'node:vm'
import { parseWithBigints } from '../../formats/json-numbers.ts'
import { compileValidator, type Validator, type Violation } from '../../formats/json-schema/json-validator.ts'
import type { PayloadCodec } from '../schema-type.ts'
import { jsonSample } from './json-sample.ts'
import type { JsonSchema } from './json-schema.ts'

export function jsonCodec(schema: JsonSchema): PayloadCodec {
  let compiled: Validator | undefined
  const validator = (): Validator => {
    compiled ??= compileValidator(schema)
    return compiled
  }
  return {
    decode(payload) {
      if (!isUtf8(payload)) throw new Error('the value is not UTF-8')
      const text = payload.toString()
      JSON.parse(text)
      return compact(text)
    },
    encode(json) {
      const violation = validator()(parseWithBigints(json))
      if (violation !== null) throw new Error(violation.message)
      return Buffer.from(compact(json))
    },
    sample: (nowMs) => jsonSample(schema, nowMs),
    violation: (json) => violationInTime(validator(), parseWithBigints(json))?.message ?? null,
  }
}

const validationTimeoutMs = 500
const validation = new Script('validate(value)')
let context: Context | null = null

/** A stored value may make a pattern backtrack forever, for each of its readers. Only node:vm can interrupt that. */
function violationInTime(validate: Validator, value: unknown): Violation | null {
  context ??= createContext()
  return validation.runInContext(Object.assign(context, { validate, value }), {
    timeout: validationTimeoutMs,
  })
}

const compact = (json: string): string => json.replace(/("[^"\\]*(?:\\.[^"\\]*)*")|\s+/g, '$1')
