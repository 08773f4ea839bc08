// @slow waits for real elections
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { getPage, records, startTail, valuesOf } from './fixture.ts'

t.test(
  'through the loss of a leader, each POST is stored once, and pages and a tail have it once',
  async (t) => {
    await using cluster = await startCluster({ nodes: 3, http: true })
    for (const { http } of cluster.brokers) await fetch(`${http}/api/topics`)
    const client = new Client({ bootstrap: cluster.bootstrap })
    t.teardown(() => client.close())
    await client.admin().createTopics([{ name: 'orders', partitions: 3, replicationFactor: 3 }])
    const victim = await cluster.leader('orders', 0)
    const [url = '', otherUrl = ''] = cluster.brokers
      .filter((one) => one !== victim)
      .map(({ http }) => http ?? '')
    const tail = await startTail(url, 'from=end')
    const { next } = await getPage(otherUrl, '')
    const sent: string[] = []
    const write = async (writer: number): Promise<void> => {
      for (let n = 0; n < 12; n++) {
        const batch = [0, 1, 2].map((partition) => ({ partition, value: `${writer} ${n} ${partition}` }))
        const init = {
          method: 'POST',
          headers: { 'content-type': 'application/json' },
          body: JSON.stringify(batch),
        }
        const response = await fetch(url + records, init)
        if (!response.ok) throw new Error(await response.text())
        sent.push(...batch.map(({ value }) => value))
        if (writer === 0 && n === 4) await victim.kill()
      }
    }
    await Promise.all([0, 1, 2, 3].map(write))
    sent.sort()
    t.strictSame(valuesOf((await getPage(url, `limit=1000&cursor=${next}`)).records).sort(), sent)
    const followed: unknown[] = []
    for (const _ of sent) followed.push((await tail.next()).data.value)
    await tail.close()
    t.strictSame(followed.sort(), sent)
  },
)
