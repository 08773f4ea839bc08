// @slow starts three brokers on real disks, and waits for a repair
import { readFileSync, writeFileSync } from 'node:fs'
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'

t.test('HTTP returns the intact copy of a record that is damaged on its running leader', async (t) => {
  const dataDir = t.testdir()
  const cluster = await startCluster({
    nodes: 3,
    dataDir,
    http: true,
    settings: { 'lograft.scrub.bytes.per.second': 0, 'lograft.election.timeout.ms': 5000 },
    topics: [{ name: 'ledger', configs: { 'segment.bytes': '1MiB' } }],
  })
  const client = new Client(cluster.clientConfig('lograft'))
  try {
    const producer = client.producer()
    for (const bytes of [0, 600_000, 600_000])
      await producer.send({ topic: 'ledger', value: 'amount=100'.padEnd(bytes, '.') })
    await cluster.settled()
    const [topic] = await client.admin().describeTopics(['ledger'])
    const { nodeId } = await cluster.leader('ledger')
    const path = `${dataDir}/node-${nodeId}/partitions/${topic?.topicId}-0/${'0'.repeat(20)}.log`
    const bytes = readFileSync(path)
    bytes.write('amount=900', bytes.indexOf('amount=100'))
    writeFileSync(path, bytes, { flag: 'r+' })

    const http = cluster.brokers.find((broker) => broker.nodeId !== nodeId)?.http
    const get = () => fetch(`${http}/api/topics/ledger/records?partition=0&from=0&limit=1`)
    let response = await get()
    // On a busy machine, the next leader may not be ready within one request.
    for (let retries = 0; response.status === 503 && retries < 5; retries++) response = await get()
    t.match(await response.text(), '"amount=100"')
    t.match(await (await fetch(`${http}/metrics`)).text(), /^lograft_scrub_age_seconds\S* [\d.]+$/m)
  } finally {
    await client.close()
    await cluster.stop()
  }
})
