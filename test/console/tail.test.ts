/** The parts of the console that need no browser, against a broker. test/http/console.test.ts has the pages. */
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import t from 'tap'
import { startHttp } from '../http/fixture.ts'

interface Tail {
  followTail(url: string, signal: AbortSignal, onRecord: (record: object) => void): Promise<never>
}

// The compiler only checks the console's types, so there is no compiled module to import.
const source = fileURLToPath(new URL('../../../src/console/tail.ts', import.meta.url))
const { outputFiles } = await build({ entryPoints: [source], bundle: true, format: 'esm', write: false })
const { followTail } = (await import(
  `data:text/javascript,${encodeURIComponent(outputFiles[0]?.text ?? '')}`
)) as Tail
Object.defineProperty(globalThis, 'sessionStorage', { value: { getItem: () => null } })

const { url, client } = await startHttp(t)

t.test('a live tail delivers records, also one that spans many reads', async (t) => {
  await client.admin().createTopics([{ name: 'orders', partitions: 1 }])
  const values = ['first', 'ü'.repeat(200_000), 'last']
  await client.producer().sendAll(values.map((value) => ({ topic: 'orders', value })))
  const records: object[] = []
  const stop = new AbortController()
  const following = followTail(`${url}/api/topics/orders/records?from=beginning`, stop.signal, (record) => {
    if (records.push(record) === values.length) stop.abort()
  })
  await t.rejects(following, { name: 'AbortError' })
  t.match(
    records,
    values.map((value, offset) => ({ offset, value })),
  )
})

t.test('a tail that is refused fails with the reason of the broker', async (t) => {
  const following = followTail(
    `${url}/api/topics/absent/records?from=end`,
    new AbortController().signal,
    () => t.fail('a record'),
  )
  await t.rejects(following, { status: 404, message: /absent/ })
})
