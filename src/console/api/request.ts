/** Requests to the broker that serves this page. */

const tokenKey = 'lograft.token'

/**
 * The stored token. It is not a cookie, so the browser never sends it by itself and no other site can make use of it.
 */
export const token = {
  get: () => sessionStorage.getItem(tokenKey),
  set: (value: string) => sessionStorage.setItem(tokenKey, value),
  clear: () => sessionStorage.removeItem(tokenKey),
}

/** Emits 'response' when the broker rejects the stored token, or the lack of one. */
export const unauthorized = new EventTarget()

export class ApiError extends Error {
  readonly status: number
  readonly warning: string | undefined

  /**
   * @param status 0 when there is no response
   * @param warning what the user has to confirm before the request is repeated with `force`
   */
  constructor(status: number, message: string, warning?: string) {
    super(message)
    this.status = status
    this.warning = warning
  }
}

export const asApiError = (error: unknown): ApiError =>
  error instanceof ApiError ? error : new ApiError(0, error instanceof Error ? error.message : String(error))

/** @throws ApiError with the reason that the broker gives */
export async function request(
  path: string,
  { headers, ...options }: RequestInit & { headers?: Record<string, string> } = {},
): Promise<Response> {
  const sent = token.get()
  const response = await fetch(path, {
    ...options,
    headers: {
      // With this header, the browser's own password dialog is not triggered.
      'x-requested-with': 'lograft-console',
      ...(sent === null ? {} : { authorization: `Bearer ${sent}` }),
      ...headers,
    },
  }).catch((error: Error) => {
    if (error.name === 'AbortError') throw error
    const cause = error.name === 'TimeoutError' ? 'did not respond in time' : 'cannot be reached'
    const outcome =
      (options.method ?? 'GET') === 'GET' ? '' : ' The request may or may not have taken effect.'
    throw new ApiError(0, `The broker ${cause}.${outcome}`)
  })
  if (response.ok) return response
  // A late response to an earlier token says nothing about the current one.
  if (response.status === 401 && headers?.authorization === undefined && sent === token.get())
    unauthorized.dispatchEvent(new Event('response'))
  const problem = await response.json().catch(() => null)
  const reason = problem?.detail ?? problem?.message ?? `The response has status ${response.status}.`
  throw new ApiError(response.status, withFieldInWords(reason), problem?.warning)
}

/** The API names an invalid field by its path, such as `body/replicationFactor`, which no form shows. */
const withFieldInWords = (reason: string): string =>
  reason.replace(
    /^(?:body|params|querystring)\/(?:\S*\/)?(\S+)/,
    (_, field: string) => `The ${field.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`)}`,
  )
