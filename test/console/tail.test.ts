// @slow
/** The console's live tail against a broker, without a browser. */
import t from 'tap'
import { startHttp } from '../http/fixture.ts'
import { whole } from '../support/whole.ts'
import { importConsole } from './import-console.ts'

interface Tail {
  followTail(url: string, cursor: string | null, signal: AbortSignal, listener: object): Promise<never>
}

const { followTail } = await importConsole<Tail>('api/tail.ts')
Object.defineProperty(globalThis, 'sessionStorage', { value: { getItem: () => null } })

const { url, client } = await startHttp(t)

t.test('a live tail delivers records, also one that spans many reads', async (t) => {
  await client.admin().createTopics([{ name: 'orders', partitions: 1 }])
  const values = ['first', 'ü'.repeat(200_000), 'last']
  await client.producer().sendAll(values.map((value) => ({ topic: 'orders', value })))
  const records: object[] = []
  const stop = new AbortController()
  const following = followTail(`${url}/api/topics/orders/records?from=beginning`, null, stop.signal, {
    onCursor() {},
    onRecord(record: string) {
      if (records.push(JSON.parse(record)) === values.length) stop.abort()
    },
  })
  await t.rejects(following, { name: 'AbortError' })
  t.match(records, whole(values.map((value, offset) => ({ offset, value }))))
})

t.test('a tail that is refused fails with the reason of the broker', async (t) => {
  const following = followTail(
    `${url}/api/topics/absent/records?from=end`,
    null,
    new AbortController().signal,
    { onRecord: () => t.fail('a record') },
  )
  await t.rejects(following, { status: 404, message: /absent/ })
})
