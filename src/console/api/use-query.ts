/** Loading and polling for components. */
import { useEffect, useState } from 'preact/hooks'
import { type ApiError, asApiError } from './request.ts'

export interface Query<T> {
  /** Null until the first response. An error keeps the last value, unless the resource or the access is gone. */
  readonly value: T | null
  readonly error: ApiError | null
  /** The value belongs to earlier dependencies (`keepsValue`), or there is neither a value nor an error yet. */
  readonly isLoading: boolean
  readonly reload: () => void
}

export interface QueryOptions {
  /** The pause between a response and the next request. Without it, the query loads once. */
  readonly pollMs?: number
  /** Shows the previous value while that of new dependencies loads, so that a list does not flicker. */
  readonly keepsValue?: boolean
}

export const defaultPollMs = 5000
const backoffMaxMs = 60_000
/** A slow request is repeated less often: it occupies the broker for at most a fifth of the time. */
const pausePerBusyMs = 4

const changes = new EventTarget()

/** Reloads what the page shows. Call it after a request that has changed something. */
export const reloadQueries = (): void => void changes.dispatchEvent(new Event('change'))

/** One request at a time, none in a hidden tab, fewer after failures, and none after a refusal. */
export function useQuery<T>(
  load: (signal: AbortSignal) => Promise<T>,
  dependencies: readonly unknown[],
  { pollMs, keepsValue = false }: QueryOptions = {},
): Query<T> {
  const key = JSON.stringify(dependencies)
  const [state, setState] = useState({ key: '', value: null as T | null, error: null as ApiError | null })
  const [reloads, setReloads] = useState(0)
  const reload = (): void => setReloads((before) => before + 1)

  useEffect(() => {
    const controller = new AbortController()
    const { signal } = controller
    let timer = 0
    let failures = 0
    const loadWhenVisible = (): void => {
      if (!document.hidden) void loadOnce()
      else document.addEventListener('visibilitychange', loadWhenVisible, { once: true, signal })
    }
    const loadOnce = async (): Promise<void> => {
      const startedAt = performance.now()
      try {
        const value = await load(signal)
        if (signal.aborted) return
        failures = 0
        setState({ key, value, error: null })
      } catch (thrown) {
        if (signal.aborted) return
        failures++
        const error = asApiError(thrown)
        const isGone = error.status === 403 || error.status === 404
        setState((before) => ({ key, error, value: isGone || before.key !== key ? null : before.value }))
        // Stop polling after a denial, which would otherwise fill the audit log.
        if (error.status === 403) return
      }
      if (pollMs === undefined) return
      const pauseMs = Math.max(pollMs * 2 ** failures, (performance.now() - startedAt) * pausePerBusyMs)
      timer = window.setTimeout(loadWhenVisible, Math.min(pauseMs, backoffMaxMs))
    }
    changes.addEventListener('change', reload, { signal })
    void loadOnce()
    return () => {
      controller.abort()
      clearTimeout(timer)
    }
  }, [key, reloads, pollMs])

  if (state.key === key) return { value: state.value, error: state.error, isLoading: false, reload }
  return { value: keepsValue ? state.value : null, error: null, isLoading: true, reload }
}

export interface Action {
  readonly isBusy: boolean
  readonly error: ApiError | null
  /** Starts `work`, unless earlier work is still running. */
  readonly run: (work: () => Promise<unknown>) => void
  readonly clearError: () => void
}

/** The state of a request that the user starts. */
export function useAction(): Action {
  const [state, setState] = useState({ isBusy: false, error: null as ApiError | null })
  const run = (work: () => Promise<unknown>): void => {
    if (state.isBusy) return
    setState({ isBusy: true, error: null })
    work().then(
      () => setState({ isBusy: false, error: null }),
      (error) => setState({ isBusy: false, error: asApiError(error) }),
    )
  }
  const clearError = (): void => setState((before) => ({ ...before, error: null }))
  return { ...state, run, clearError }
}
