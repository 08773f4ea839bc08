import t from 'tap'
import { SchemaRegistry } from '../../../client/client.ts'

const refusals = ['connect ECONNREFUSED ::1:8081', 'connect ECONNREFUSED 127.0.0.1:8081']
const aggregate = new AggregateError(refusals.map((message) => new Error(message)))

t.test('a failed connection names the error of each address', async (t) => {
  for (const cause of [aggregate, new Error('', { cause: aggregate })]) {
    const fetch = () => Promise.reject(new TypeError('fetch failed', { cause }))
    const registry = new SchemaRegistry({ url: 'http://localhost:8081', fetch, attemptsMax: 1 })
    await t.rejects(registry.schema(1), { message: refusals.join(', ') })
  }
})

t.test("a timeout beyond the range of Node's timers does not expire at once", async (t) => {
  const calls = t.capture(AbortSignal, 'timeout', AbortSignal.timeout)
  const fetch = () => Promise.resolve(Response.json({ schema: '"string"' }))
  await new SchemaRegistry({ url: 'http://localhost:8081', fetch, timeoutMs: 2 ** 31 }).schema(1)
  t.strictSame(calls.args(), [[2 ** 31 - 1]])
})
