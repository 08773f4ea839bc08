// @slow
/** Which appends of the HTTP API are repeated, and that none is stored twice. */
import t, { type Test } from 'tap'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'

async function start(t: Test) {
  const cluster = await startCluster({ http: true, topics: ['orders'] })
  t.teardown(() => cluster.stop())
  const url = `${cluster.brokers[0]?.http}/api/topics/orders/records`
  const post = async (value: string, condition = {}): Promise<number> => {
    const headers = { 'content-type': 'application/json', ...condition }
    return (await fetch(url, { method: 'POST', headers, body: JSON.stringify({ value }) })).status
  }
  const stored = async () =>
    ((await (await fetch(url)).json()) as { value: string }[]).map(({ value }) => value)
  return { faults: cluster.faults, post, stored }
}

t.test('a record whose response is lost is sent again, and stored once', async (t) => {
  const { faults, post, stored } = await start(t)
  faults.dropResponses({ api: 'Produce', times: 1 })
  t.strictSame([await post('a'), await post('b')], [200, 200])
  t.strictSame(await stored(), ['a', 'b'])
})

t.test('a conditional append with an unknown outcome is not sent again', async (t) => {
  const { faults, post, stored } = await start(t)
  faults.dropResponses({ api: 'ConditionalProduce', times: 1 })
  t.equal(await post('a', { 'if-match': '"0"' }), 504, 'a retry would conflict with the first attempt')
  faults.failRequests({ api: 'ConditionalProduce', error: 'REQUEST_TIMED_OUT', times: 1 })
  t.equal(await post('b', { 'if-match': '"1"' }), 504)
  t.strictSame(await stored(), ['a'])
})

t.test('a conditional append follows a leader that has moved', async (t) => {
  const { faults, post, stored } = await start(t)
  faults.failRequests({ api: 'ConditionalProduce', error: 'NOT_LEADER_OR_FOLLOWER', times: 2 })
  t.equal(await post('a', { 'if-match': '"0"' }), 200)
  t.strictSame(await stored(), ['a'])
})
