/** Only the Java clients that would fail on newer fields go without them. */
import t from 'tap'
import { startHttp } from '../fixture.ts'
import { send } from '../send.ts'

const { url } = await startHttp(t)
const byHand = { 'user-agent': 'Java/17.0.2', 'content-type': 'application/vnd.schemaregistry.v1+json' }
const confluent = { ...byHand, pragma: 'no-cache' }

async function fieldsFor(headers: Record<string, string>): Promise<string[]> {
  const { body } = await send(url, 'POST', '/subjects/a/versions', { headers, body: { schema: '"int"' } })
  return Object.keys(body).sort()
}

t.test("Confluent's Java client gets newer fields when it asks for them", async (t) => {
  t.strictSame(await fieldsFor(confluent), ['id'])
  const asking = { ...confluent, 'confluent-accept-unknown-properties': 'true' }
  t.strictSame(await fieldsFor(asking), ['guid', 'id', 'version'])
})

t.test('other programs always get them, also those that use HttpURLConnection', async (t) => {
  for (const headers of [byHand, { ...confluent, 'user-agent': 'curl/8.0' }])
    t.strictSame(await fieldsFor(headers), ['guid', 'id', 'version'])
})
