/** Signing in and out. The pages are shown only while the broker accepts the caller. */
import { useEffect, useState } from 'preact/hooks'
import { call, type ResponseFrom, useRoute } from './api/call.ts'
import { ApiError, request, token, unauthorized } from './api/request.ts'
import { visibleText } from './text/visible.ts'
import { Message, Notice } from './ui/states.tsx'

type Identity = ResponseFrom<'GET /api/session'>

export type Session =
  | { readonly state: 'loading' }
  | { readonly state: 'signed out'; readonly notice: string }
  | { readonly state: 'signed in'; readonly identity: Identity }

export interface SessionControls {
  readonly session: Session
  /** Asks the broker who the stored credentials belong to. */
  readonly refresh: () => Promise<void>
  readonly showSignIn: () => void
  readonly signOut: () => Promise<void>
}

export function useSession(): SessionControls {
  const [session, setSession] = useState<Session>({ state: 'loading' })
  const refresh = async (): Promise<void> => {
    try {
      setSession({ state: 'signed in', identity: await call('GET /api/session', {}) })
    } catch (error) {
      // The listener below has handled a 401.
      if (error instanceof ApiError && error.status === 401) return
      setSession({ state: 'signed out', notice: (error as Error).message })
    }
  }
  useEffect(() => {
    const end = (): void => {
      const notice = token.get() === null ? '' : 'Your session has ended. Sign in again.'
      token.clear()
      setSession((before) => (before.state === 'signed out' ? before : { state: 'signed out', notice }))
    }
    unauthorized.addEventListener('response', end)
    void refresh()
    return () => unauthorized.removeEventListener('response', end)
  }, [])
  const signOut = async (): Promise<void> => {
    const ending = request('/api/session', { method: 'DELETE' })
    // The browser forgets the token even if the broker cannot be reached.
    token.clear()
    setSession({ state: 'loading' })
    await ending.catch(() => {})
    await refresh()
  }
  return { session, refresh, signOut, showSignIn: () => setSession({ state: 'signed out', notice: '' }) }
}

const useMethods = () => useRoute('GET /api/session/methods', {}).value?.methods ?? null

export function Account({ identity, controls }: { identity: Identity; controls: SessionControls }) {
  const canSignIn = useMethods()?.some((method) => method !== 'certificate') === true
  if (identity.method === 'anonymous' && !canSignIn) return null
  return (
    <div class="account">
      <span title={visibleText(identity.principal)}>
        {visibleText(identity.principal.replace(/^User:/, ''))}
      </span>
      {token.get() === null ? (
        canSignIn && (
          <button type="button" class="small" onClick={controls.showSignIn}>
            Sign in
          </button>
        )
      ) : (
        <button type="button" class="small" onClick={() => void controls.signOut()}>
          Sign out
        </button>
      )}
    </div>
  )
}

export function SignIn({ notice, onSignedIn }: { notice: string; onSignedIn: () => Promise<void> }) {
  const methods = useMethods()?.filter((method) => method !== 'certificate')
  const [chosen, setChosen] = useState<string | null>(null)
  const [failure, setFailure] = useState('')
  const [isBusy, setBusy] = useState(false)
  const method = chosen ?? methods?.[0]
  const other = methods?.find((one) => one !== method)

  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault()
    const form = new FormData(event.target as HTMLFormElement)
    setBusy(true)
    try {
      token.set(await (method === 'password' ? openSession(form) : verifiedToken(form)))
      await onSignedIn()
    } catch (error) {
      setFailure((error as Error).message)
    }
    setBusy(false)
  }
  const choose = (next: string): void => {
    setChosen(next)
    setFailure('')
  }

  const message = failure || notice
  return (
    <section class="card">
      <h1>Sign in</h1>
      {message !== '' && (
        <Notice tone="bad">
          <Message text={message} />
        </Notice>
      )}
      {methods?.length === 0 && notice === '' && (
        <p>This broker needs a client certificate. Install one in your browser, and reload.</p>
      )}
      {method !== undefined && (
        <form key={method} onSubmit={(event) => void submit(event)}>
          {method === 'password' ? (
            <>
              <label class="field">
                User
                <input name="user" autocomplete="username" autocapitalize="none" required />
              </label>
              <label class="field">
                Password
                <input name="password" type="password" autocomplete="current-password" required />
              </label>
            </>
          ) : (
            <label class="field">
              Token
              <input name="token" type="password" autocomplete="off" required />
            </label>
          )}
          <button type="submit" class="primary" disabled={isBusy}>
            Sign in
          </button>
          {other !== undefined && (
            <button type="button" onClick={() => choose(other)}>
              Use a {other}
            </button>
          )}
        </form>
      )}
    </section>
  )
}

/** Exchanges the password for a token, so that the browser does not store it. */
async function openSession(form: FormData): Promise<string> {
  const authorization = `Basic ${btoa(utf8Bytes(`${String(form.get('user')).trim()}:${form.get('password')}`))}`
  const response = await request('/api/session', { method: 'POST', headers: { authorization } })
  return ((await response.json()) as ResponseFrom<'POST /api/session'>).token
}

async function verifiedToken(form: FormData): Promise<string> {
  const given = utf8Bytes(String(form.get('token')).trim())
  await request('/api/session', { headers: { authorization: `Bearer ${given}` } })
  return given
}

/** Headers and `btoa` take a string with one character for each byte. */
const utf8Bytes = (text: string): string =>
  Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join('')
