/** The console under `/console/`: static files that `npm run bundle:console` makes from src/console. */
import { fileURLToPath } from 'node:url'
import files from '@fastify/static'
import type { FastifyInstance } from 'fastify'

/**
 * Only the console's own script and style are loaded, and no string can become markup, so a user's text that
 * reached the page would do nothing.
 */
const contentSecurityPolicy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "connect-src 'self'",
  "font-src 'self'",
  'img-src data:',
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
].join('; ')

/** The files are the same on every broker, and include the sign-in page. */
const config = { access: 'public' } as const

export async function consoleRoutes(app: FastifyInstance): Promise<void> {
  await app.register(async (scope) => {
    scope.addHook('onRoute', (route) => {
      route.config = { ...route.config, ...config }
    })
    scope.addHook('onRequest', async (_, reply) => {
      reply.header('content-security-policy', contentSecurityPolicy)
    })
    await scope.register(files, {
      // The compiled sources and the bundle are at the same depth below build/, so one path serves both.
      root: fileURLToPath(new URL('../../../build/bundle/console/', import.meta.url)),
      prefix: '/console/',
      redirect: true,
    })
  })
  // A browser wants the console; clients of schema registries look whether somebody is there.
  app.get('/', { config, schema: { hide: true } }, async (request, reply) =>
    (request.headers.accept ?? '').includes('text/html') ? reply.redirect('/console/') : {},
  )
}
