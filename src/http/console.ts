/** The console under `/console/`: static files that `npm run bundle:console` makes from src/console. */
import { fileURLToPath } from 'node:url'
import files from '@fastify/static'
import type { FastifyInstance } from 'fastify'

/**
 * Nothing from elsewhere runs or is loaded, so text of users that reached the page as markup would do
 * nothing.
 */
const headers = {
  'content-security-policy': "default-src 'self'; img-src 'self' data:; frame-ancestors 'none'",
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
}

export async function consoleRoutes(app: FastifyInstance): Promise<void> {
  await app.register(files, {
    // The compiled sources and the bundle lie equally deep in build/.
    root: fileURLToPath(new URL('../../../build/bundle/console/', import.meta.url)),
    prefix: '/console/',
    redirect: true,
    setHeaders: (response) => {
      for (const [name, value] of Object.entries(headers)) response.setHeader(name, value)
    },
  })
  // A browser wants the console; clients of schema registries look whether somebody is there.
  app.get('/', { schema: { hide: true } }, async (request, reply) =>
    (request.headers.accept ?? '').includes('text/html') ? reply.redirect('/console/') : {},
  )
}
