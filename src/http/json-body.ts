/** Parses JSON bodies as people and clients send them. */
import { isUtf8 } from 'node:buffer'
import type { FastifyInstance } from 'fastify'
import { decodeText } from '../io/text-encoding.ts'
import { HttpProblem } from './problem.ts'

/** Clients of schema registries have a JSON type of their own. Java's names it even where it sends no body. */
const mediaTypes = ['application/json', /^application\/[\w.-]+\+json/]

export function parseJsonBodies(app: FastifyInstance): void {
  const parse = app.getDefaultJsonParser('error', 'ignore')
  for (const type of mediaTypes) {
    app.addContentTypeParser(type, { parseAs: 'buffer' }, (request, body: Buffer, done) => {
      // A file that PowerShell has written is UTF-16.
      const text = decodeText(body)
      if (!isUtf8(body) && text.includes('\uFFFD'))
        done(
          new HttpProblem(400, 'Invalid request', 'the body is not valid UTF-8: convert it to that encoding'),
        )
      else if (text === '') done(null)
      else void parse(request, text, done)
    })
  }
}
