import { messageOf } from '../../../base/errors.ts'
import type { SchemaSample } from '../../routes/records.ts'
import type { UsableSchema } from '../scan-results.ts'
import { cachedCodec } from './codec-cache.ts'

export interface SampleTask {
  readonly schema: UsableSchema
  readonly message: string | undefined
  readonly nowMs: number
}

/** Creates a sample value, and tests whether it could be produced as it is. */
export async function sample({ schema, message, nowMs }: SampleTask): Promise<SchemaSample> {
  const codec = await cachedCodec(schema)
  if (typeof codec === 'string') return { json: null, problem: codec }
  let json: string | null = null
  try {
    json = codec.sample(nowMs, message)
    if (schema.source.schemaType === 'JSON') return { json, problem: codec.violation(json) }
    codec.encode(json, message)
    return { json, problem: null }
  } catch (error) {
    return { json, problem: messageOf(error) }
  }
}
