/** The console under `/console/`: static files that scripts/console.ts makes from src/console. */

import { createHash } from 'node:crypto'
import { extname } from 'node:path'
import type { FastifyInstance } from 'fastify'
import { readConsoleFiles } from '../io/package-files.ts'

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

/** The console needs no credentials: its files are the same on every broker, and include the sign-in page. */
const config = { access: 'public' } as const

const mediaTypes: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.woff2': 'font/woff2',
}

interface ConsoleFile {
  readonly content: Buffer
  readonly mediaType: string
  readonly etag: string
}

function loadFiles(): ReadonlyMap<string, ConsoleFile> {
  const files = new Map<string, ConsoleFile>()
  for (const [name, content] of readConsoleFiles()) {
    const etag = `"${createHash('sha256').update(content).digest('base64url')}"`
    files.set(name, { content, mediaType: mediaTypes[extname(name)] ?? 'application/octet-stream', etag })
  }
  return files
}

export function consoleRoutes(app: FastifyInstance): void {
  // A request only selects among these, so its path never reaches the file system.
  let files: ReadonlyMap<string, ConsoleFile> | null = null
  app.get<{ Params: { '*': string } }>(
    '/console/*',
    { config, schema: { hide: true } },
    async (request, reply) => {
      files ??= loadFiles()
      const file = files.get(request.params['*'] || 'index.html')
      if (file === undefined) return reply.callNotFound()
      // A browser revalidates its copy, because an upgrade changes the files but not their names.
      reply.headers({
        'content-security-policy': contentSecurityPolicy,
        'cache-control': 'no-cache',
        etag: file.etag,
      })
      if (request.headers['if-none-match']?.includes(file.etag) === true) return reply.code(304).send()
      return reply.type(file.mediaType).send(file.content)
    },
  )
  app.get('/console', { config, schema: { hide: true } }, async (_, reply) => reply.redirect('/console/'))
  // Redirect a browser to the console. Clients of schema registries request this path to check that the server is up.
  app.get('/', { config, schema: { hide: true } }, async (request, reply) =>
    (request.headers.accept ?? '').includes('text/html') ? reply.redirect('/console/') : {},
  )
}
