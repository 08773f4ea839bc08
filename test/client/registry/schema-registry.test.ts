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
