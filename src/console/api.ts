/** Requests to the broker that serves this page. */
import { useEffect, useState } from 'preact/hooks'

const tokenKey = 'lograft.token'

/** Not a cookie: the browser never sends it by itself, so no other site can make use of it. */
export const token = {
  get: () => sessionStorage.getItem(tokenKey),
  set: (value: string) => sessionStorage.setItem(tokenKey, value),
  clear: () => sessionStorage.removeItem(tokenKey),
}

/** Emits 'response' when the broker rejects the stored token, or the lack of one. */
export const unauthorized = new EventTarget()

export class ApiError extends Error {
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message)
  }
}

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
  })
  if (response.ok) return response
  // A late response to an earlier token says nothing about the current one.
  if (response.status === 401 && headers?.authorization === undefined && sent === token.get())
    unauthorized.dispatchEvent(new Event('response'))
  const problem = await response.json().catch(() => null)
  throw new ApiError(response.status, problem?.detail ?? problem?.message ?? response.statusText)
}

export async function api<T>(path: string, method = 'GET', body?: unknown): Promise<T> {
  const json = { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
  const response = await request(path, { method, ...(body === undefined ? {} : json) })
  const text = await response.text()
  return (text === '' ? null : JSON.parse(text)) as T
}

export interface Loaded<T> {
  readonly value: T | null
  readonly error: ApiError | null
}

/** Loads `path` and loads it again every `everyMs`; 0 loads it once. An error keeps the last value, unless access has ended. */
export function useApi<T>(path: string, everyMs = 0): Loaded<T> {
  const [state, setState] = useState<Loaded<T>>({ value: null, error: null })
  useEffect(() => {
    let isOver = false
    let timer = 0
    setState({ value: null, error: null })
    const load = async (): Promise<void> => {
      try {
        const value = await api<T>(path)
        if (!isOver) setState({ value, error: null })
      } catch (error) {
        const failed = error instanceof ApiError ? error : new ApiError(0, 'the broker does not answer')
        if (!isOver) setState(({ value }) => ({ value: failed.status === 403 ? null : value, error: failed }))
        // Polling would fill the audit log with denials.
        if (failed.status === 403) return
      }
      if (!isOver && everyMs > 0) timer = window.setTimeout(() => void load(), everyMs)
    }
    void load()
    return () => {
      isOver = true
      clearTimeout(timer)
    }
  }, [path, everyMs])
  return state
}
