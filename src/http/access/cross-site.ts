/**
 * Blocks requests from pages of other sites. They can make a browser send requests to this port, and the browser adds a
 * client certificate or a remembered Basic password by itself.
 */
import type { FastifyRequest } from 'fastify'
import { HttpProblem } from '../problem.ts'

const safeMethods = new Set(['GET', 'HEAD', 'OPTIONS'])

/** No response of the API may run, be framed or be embedded. The console replaces the policy with its own. */
export const protectiveHeaders = {
  'content-security-policy': "default-src 'none'; frame-ancestors 'none'",
  'cross-origin-resource-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
  'cache-control': 'no-store',
} as const

/**
 * Rejects a modifying request from a foreign `Origin`, or with a body that is not JSON. A foreign page cannot set a
 * JSON content type without a CORS preflight, which is never granted.
 */
export function refuseCrossSite({ method, headers }: FastifyRequest): void {
  if (safeMethods.has(method)) return
  const { origin, host } = headers
  // Trust the browser's `Sec-Fetch-Site` first, because it also works behind a proxy that rewrites `Host`.
  const isOwn = headers['sec-fetch-site'] === 'same-origin'
  if (!isOwn && origin !== undefined && (!URL.canParse(origin) || new URL(origin).host !== host)) {
    throw new HttpProblem(403, 'Foreign origin', 'cross-site requests may not change anything')
  }
  const hasBody = headers['content-length'] !== undefined || headers['transfer-encoding'] !== undefined
  if (
    hasBody &&
    headers['content-length'] !== '0' &&
    !/^application\/([\w.-]+[+-])?(nd)?json\b/i.test(headers['content-type'] ?? '')
  ) {
    throw new HttpProblem(
      415,
      'Unsupported content type',
      "a request with a body needs 'Content-Type: application/json'",
    )
  }
}
