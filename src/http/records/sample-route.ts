/** GET /api/subjects/:subject/sample */
import type { FastifyInstance } from 'fastify'
import { callerOf } from '../access/caller.ts'
import type { HttpContext } from '../context.ts'
import { needsSchemaRead } from '../registry/subject-access.ts'
import { recordApi } from '../routes/records.ts'
import { serve } from '../serve.ts'
import { CallerSchemas } from './caller-schemas.ts'
import { recordProgram } from './record-program.ts'

export function sampleRoute(app: FastifyInstance, { schemas, workers, clock }: HttpContext): void {
  serve(app, recordApi['GET /api/subjects/:subject/sample'], needsSchemaRead, async (request) => {
    const schema = await new CallerSchemas(schemas, callerOf(request), '').latest(request.params.subject)
    const task = { schema, message: request.query.message, nowMs: Math.floor(clock.now()) }
    return await workers.run(recordProgram, 'sample', task)
  })
}
