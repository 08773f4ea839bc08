// @slow starts nine processes
/** Three hosts of two brokers each, with producers that write throughout. */
import { rmSync } from 'node:fs'
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { firstIdOf } from '../../../src/tools/supervisor/layout.ts'
import { newDirectory } from '../../support/directory.ts'
import { freePortsAt } from '../../support/ports.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { placements, readAll, startHost, untilReady } from './fixture.ts'

const timeout = 600_000
t.setTimeout(timeout)
const ids = [1, 2, 3]
const partitions = 6
const topic = 'orders'

t.test('three hosts of two brokers survive the loss of any host', { timeout }, async (t) => {
  const directory = newDirectory(t)
  const base = (await freePortsAt(ids.flatMap((id) => [0, 1, 2, 3, 9].map((at) => id * 10 + at)))) * 1000
  const portOf = (id: number): number => base + id * 10
  const voters = ids.map((id) => `${id}@127.0.0.1:${portOf(id) + 1}`).join()
  const start = (id: number) =>
    startHost(
      t,
      ...['--brokers', 2, '--node-id', id, '--data-dir', `${directory}/${id}`, '--voters', voters],
      ...['--port', portOf(id), '--http-port', portOf(id) + 9, '--set', 'min.insync.replicas=2'],
    )
  const hosts = new Map(ids.map((id) => [id, start(id)]))
  for (const host of hosts.values()) await untilReady((await host.ready()).http)
  const bootstrap = ids.map((id) => `127.0.0.1:${portOf(id)}`).join()
  await using client = new Client({ bootstrap, logger: { debug() {}, info() {}, warn() {}, error() {} } })
  const admin = client.admin({ timeoutMs: 120_000 })
  await admin.createTopics([{ name: topic, partitions }])
  await admin.resetOffsets('readers', { topics: [topic], to: 'beginning' })

  const placed = await placements(bootstrap)
  t.equal(new Set(placed[topic]?.flat()).size, 6, 'all brokers have replicas')
  const hostsOfQuorums = Object.values(placed).flatMap((all) =>
    all.map((one) => one.map(firstIdOf).sort().join()),
  )
  t.strictSame(new Set(hostsOfQuorums), new Set(['1,2,3']), 'one replica on each host')
  t.strictSame((await admin.describeQuorum()).voters.map(({ nodeId }) => nodeId).sort(), ids)

  const producer = client.producer({ deliveryTimeoutMs: 240_000 })
  const acknowledged = Array.from({ length: partitions }, (): string[] => [])
  let isWriting = true
  const writers = acknowledged.map(async (values, partition) => {
    while (isWriting) {
      const value = `${partition} ${values.length}`
      await producer.send({ topic, partition, value })
      values.push(value)
    }
  })
  const untilAllAdvance = (): Promise<void> => {
    const before = acknowledged.map(({ length }) => length)
    const advanced = () => acknowledged.every(({ length }, at) => length > (before[at] ?? 0) + 20)
    return until('every partition accepts records', advanced, 120_000)
  }
  const lose = async (id: number, { withDisk }: { withDisk: boolean }): Promise<void> => {
    await untilAllAdvance()
    await hosts.get(id)?.stop('SIGKILL')
    await untilAllAdvance()
    await admin.resetOffsets('readers', { topics: [topic], to: 'end' })
    if (withDisk) rmSync(`${directory}/${id}`, { recursive: true })
    const host = start(id)
    hosts.set(id, host)
    const { http, brokers } = await host.ready()
    t.match(brokers, whole([{ nodeId: id }, { nodeId: id + 1000 }]))
    await untilReady(http)
  }

  const controller = (await admin.describeQuorum()).leader
  await lose(controller, { withDisk: true })
  // The majority now includes the host that was restored, so its readiness must have been true.
  await lose((controller % 3) + 1, { withDisk: false })
  isWriting = false
  await Promise.all(writers)
  t.strictSame(await readAll(bootstrap, topic), acknowledged.flat().sort(), 'each record is there once')
  t.strictSame(await Promise.all([...hosts.values()].map((host) => host.stop())), [0, 0, 0])
})
