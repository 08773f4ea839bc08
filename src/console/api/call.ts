/** Calls of the HTTP API, typed by the schemas of its routes. */
import type { HttpRoute, RequestTo, ResponseFrom } from '../../http/routes/all.ts'
import { ApiError, request } from './request.ts'
import { type Query, type QueryOptions, useQuery } from './use-query.ts'

export type { RequestTo, ResponseFrom }

const timeoutMs = 45_000

/** What the requests to all routes have in common. */
interface RequestParts {
  readonly params?: Readonly<Record<string, unknown>>
  readonly query?: Readonly<Record<string, unknown>>
  readonly body?: unknown
}

export function urlOf<R extends HttpRoute>(route: R, sent: RequestTo<R>): string {
  const { params = {}, query = {} } = sent as RequestParts
  const path = route
    .slice(route.indexOf('/'))
    .replace(/:(\w+)/g, (_, name: string) => pathSegment(String(params[name])))
  const pairs = Object.entries(query).flatMap(([name, value]) =>
    [value ?? []].flat().map((one) => [name, String(one)]),
  )
  return pairs.length === 0 ? path : `${path}?${new URLSearchParams(pairs)}`
}

function pathSegment(name: string): string {
  // Reject '.' and '..': a browser resolves them even when escaped, so the request would reach a different resource.
  if (name === '.' || name === '..')
    throw new ApiError(0, `A browser cannot request the name '${name}'. Use the command line for it.`)
  return encodeURIComponent(name)
}

/** The response as it was sent, for JSON whose numbers `JSON.parse` would round. */
export async function callForText<R extends HttpRoute>(
  route: R,
  sent: RequestTo<R>,
  signal?: AbortSignal,
): Promise<string> {
  const { body } = sent as RequestParts
  const json = { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
  const response = await request(urlOf(route, sent), {
    method: route.slice(0, route.indexOf(' ')),
    signal: AbortSignal.any([AbortSignal.timeout(timeoutMs), ...(signal === undefined ? [] : [signal])]),
    ...(body === undefined ? {} : json),
  })
  return await response.text()
}

export async function call<R extends HttpRoute>(
  route: R,
  sent: RequestTo<R>,
  signal?: AbortSignal,
): Promise<ResponseFrom<R>> {
  return JSON.parse((await callForText(route, sent, signal)) || 'null')
}

/** For a detail that a dialog can do without. */
export const orUnknown = <T>(response: Promise<T>): Promise<T | null> => response.catch(() => null)

export function useRoute<R extends HttpRoute>(
  route: R,
  sent: RequestTo<R>,
  options?: QueryOptions,
): Query<ResponseFrom<R>> {
  return useQuery((signal) => call(route, sent, signal), [route, sent], options)
}
