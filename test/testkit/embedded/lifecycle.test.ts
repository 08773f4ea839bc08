// @slow starts many clusters of three brokers, with HTTP
import t from 'tap'
import {
  clientFor,
  clusterFor,
  disconnectAfterFailover,
  kafkajsConsumer,
  kafkajsProducer,
  valuesOf,
} from './fixture.ts'

for (const place of ['memory', 'dataDir']) {
  t.test(`${place}: kill loses what was not synced, and a restart without it loses nothing`, async (t) => {
    const topics = ['synced', { name: 'lazy', configs: { 'flush.messages': 1000 } }]
    const cluster = await clusterFor(t, { topics, hasDirectory: place === 'dataDir' })
    const [broker] = cluster.brokers
    const { send } = await kafkajsProducer(t, cluster)
    await send('lazy', 'before a clean stop')
    await broker?.restart()
    await send('lazy', 'synced with its new epoch')
    await send('lazy', 'lost')
    await send('synced', 'kept')
    await broker?.kill()
    t.equal(broker?.isRunning, false)
    await broker?.restart()
    t.strictSame(await valuesOf(cluster, 'lazy'), ['before a clean stop', 'synced with its new epoch'])
    await send('synced', 'on the same port')
    t.strictSame(await valuesOf(cluster, 'synced'), ['kept', 'on the same port'])
  })
}

t.test('a producer and a group continue when the leader is killed, and it catches up', async (t) => {
  const cluster = await clusterFor(t, { nodes: 3, topics: ['orders'] })
  const { send } = await kafkajsProducer(t, cluster)
  const { consumer, received } = await kafkajsConsumer(t, cluster)
  await send('orders', 'a')
  await cluster.settled()
  const leader = await cluster.leader('orders')
  await leader.kill()
  t.not(await cluster.leader('orders'), leader)
  await send('orders', 'b')
  await leader.restart()
  await cluster.settled({ groups: ['billing'] })
  t.strictSame(received, ['a', 'b'])
  await disconnectAfterFailover(consumer)
})

t.test('all brokers are killed and restarted one after the other, with the schema registry', async (t) => {
  const cluster = await clusterFor(t, { nodes: 3, topics: ['orders'], http: true, hasDirectory: true })
  const subjects = `${cluster.brokers[0]?.http}/subjects`
  const body = JSON.stringify({ schema: '"string"' })
  await fetch(`${subjects}/orders-value/versions`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body,
  })
  await clientFor(t, cluster).producer().send({ topic: 'orders', value: 'a' })
  for (const broker of cluster.brokers) await broker.kill()
  await t.rejects(fetch(subjects))
  const running = []
  for (const broker of cluster.brokers) {
    await broker.restart()
    running.push(cluster.brokers.filter(({ isRunning }) => isRunning).length)
  }
  t.strictSame(running, [0, 2, 3])
  t.strictSame(await valuesOf(cluster, 'orders'), ['a'])
  t.strictSame(await (await fetch(subjects)).json(), ['orders-value'])
})

t.test('kill, restart and stop may overlap', async (t) => {
  const cluster = await clusterFor(t, { topics: ['orders'], hasDirectory: true })
  const [broker] = cluster.brokers
  await Promise.all([broker?.restart(), broker?.restart()])
  await Promise.all([broker?.stop(), broker?.kill(), broker?.kill(), broker?.restart()])
  t.equal(broker?.isRunning, true)
  await broker?.kill()
  const interrupted = t.rejects(async () => await broker?.restart(), { message: /stopped/ })
  await cluster.stop()
  await interrupted
  t.equal(broker?.isRunning, false)
})

t.test('several listeners keep their ports', async (t) => {
  const listeners = 'PLAINTEXT://:0,SECOND://:0'
  const settings = { listeners, 'listener.security.protocol.map': 'SECOND:PLAINTEXT' }
  const cluster = await clusterFor(t, { nodes: 2, settings })
  const second = cluster.brokers.map((broker) => broker.listeners[1]?.bootstrap ?? '')
  await cluster.brokers[1]?.restart()
  const { brokers } = await clientFor(t, cluster, { bootstrap: second[1] ?? '' })
    .admin()
    .describeCluster()
  t.strictSame(brokers.map(({ host, port }) => `${host}:${port}`).sort(), second.sort())
})

t.test('settled waits for a broker that was restarted while it was isolated', async (t) => {
  const cluster = await clusterFor(t, { nodes: 3, topics: ['orders'] })
  const fault = cluster.faults.isolateBroker({ broker: 1 })
  await cluster.brokers[0]?.kill()
  await cluster.brokers[0]?.restart()
  await cluster.settled()
  t.equal(cluster.brokers[0]?.isRunning, false)
  fault.undo()
  await cluster.settled()
  t.equal(cluster.brokers[0]?.isRunning, true)
})
