import t from 'tap'
import { ConsoleSessions, sessionLifetimeMs } from '../../../src/http/access/sessions.ts'

const alice = { user: 'alice', password: 'a' }

t.test('a session ends when it is closed or has expired', async (t) => {
  let nowMs = 0
  const sessions = new ConsoleSessions({ now: () => nowMs })
  const [closed, expiring] = [sessions.open(alice), sessions.open(alice)]
  sessions.close(closed.token)
  t.equal(sessions.find(closed.token), undefined)
  nowMs = sessionLifetimeMs - 1
  t.match(sessions.find(expiring.token), alice)
  nowMs++
  t.equal(sessions.find(expiring.token), undefined)
})

t.test('a user who signs in again and again displaces only their own sessions', async (t) => {
  const sessions = new ConsoleSessions({ now: () => 0 })
  const bob = sessions.open({ user: 'bob', password: 'b' })
  const tokens = Array.from({ length: 100 }, () => sessions.open(alice).token)
  t.strictSame(
    tokens.filter((token) => sessions.find(token) !== undefined),
    tokens.slice(-32),
  )
  t.match(sessions.find(bob.token), { user: 'bob' })
})
