// @slow runs brokers or commands in processes of their own
/**
 * A broker that stops answers all requests and loses no acknowledged record; a second process cannot take its
 * directory or port.
 */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createConnection } from 'node:net'
import t, { type Test } from 'tap'
import { errorName } from '../../src/base/error-codes.ts'
import { NodeNet } from '../../src/io/node-net.ts'
import { CreateTopics } from '../../src/protocol/apis/create-topics.ts'
import { Fetch } from '../../src/protocol/apis/fetch.ts'
import { JoinGroup } from '../../src/protocol/apis/join-group.ts'
import { OffsetCommit } from '../../src/protocol/apis/offset-commit.ts'
import { Client, frameOf } from '../server/fixture.ts'
import { BrokerProcess } from '../support/broker-process.ts'
import { newDirectory } from '../support/directory.ts'
import { Node, NodeClient } from '../support/node.ts'
import { startBroker } from '../support/process-cluster.ts'
import { environment } from '../support/processes.ts'
import { whole } from '../support/whole.ts'

const protocols = [{ name: 'range', metadata: Buffer.from([0, 0, 0, 0, 0, 0, 255, 255, 255, 255]) }]
const membership = {
  groupId: 'billing',
  sessionTimeoutMs: 30_000,
  rebalanceTimeoutMs: 300_000,
  memberId: '',
  groupInstanceId: null,
  protocolType: 'consumer',
  protocols,
}

t.test('a stop answers the requests that wait for other clients, without waiting itself', async (t) => {
  const node = await Node.start(t)
  await node.createTopic('orders')
  await node.commit('billing', 'orders', 1)
  const [reader, first, second] = [await node.connect(), await node.connect(), await node.connect()]
  const parked = reader.fetch('orders', { maxWaitMs: 3_600_000 })
  const { memberId } = await node.inTime(first.ask(JoinGroup, membership, 3))
  // The group waits until the first member joins again, which it does not.
  const joining = second.ask(JoinGroup, membership, 3)
  const committing = (await node.client).ask(OffsetCommit, {
    groupId: 'others',
    memberId: '',
    groupInstanceId: null,
    topics: [
      { name: 'orders', partitions: [{ partitionIndex: 0, committedOffset: 9, committedMetadata: null }] },
    ],
  })
  const half = await node.connect()
  half.frames.write(frameOf(CreateTopics, 7, { topics: [], timeoutMs: 1 }).subarray(0, 9))
  await new Promise((resolve) => setImmediate(resolve))
  t.not(memberId, '')

  // The clock stands still, so a stop that needs a timeout would hang here.
  await node.stop()
  t.match(await parked, whole({ values: [] }), 'the fetch is answered without records')
  t.equal(
    errorName((await joining).errorCode),
    'NOT_COORDINATOR',
    'the member is told to look for its coordinator',
  )
  t.match(
    (await committing).topics[0]?.partitions,
    whole([{ errorCode: 0 }]),
    'the offset that was under way is committed',
  )
  await Promise.all([reader, first, second, half].map(({ frames }) => frames.closed))
  await node.start()
  t.equal(await node.committed('others', 'orders'), 9)
})

t.test('a client that reads nothing delays a stop for the grace period at most', async (t) => {
  const node = await Node.start(t)
  await node.createTopic('orders')
  await node.produce('orders', ['x'.repeat(500_000)])
  const stuck = await node.connect()
  stuck.frames.pause()
  for (let i = 0; i < 5; i++) void stuck.fetch('orders').catch(() => {})
  await node.clock.advance(1)
  let isStopped = false
  const stopped = node.stop().then(() => {
    isStopped = true
  })
  await node.clock.advance(7999)
  t.equal(isStopped, false)
  await node.clock.advance(1)
  await stopped
})

t.test('the process outlives a shutdown timeout that was raised above 10 s', async (t) => {
  const broker = await startBroker(t, { 'controlled.shutdown.timeout.ms': 11_000 })
  const client = await connect(broker)
  await client.createTopic('orders')
  for (let i = 0; i < 20; i++) await client.produce('orders', ['x'.repeat(900_000)])
  // A response that exceeds the kernel's buffers, and that nobody reads, holds the stop for the whole timeout.
  const stuck = createConnection(Number(broker.bootstrap.split(':')[1]), '127.0.0.1').on('error', () => {})
  t.teardown(() => stuck.destroy())
  const topics = [
    { topic: 'orders', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 2 ** 25 }] },
  ]
  stuck.write(frameOf(Fetch, 4, { maxWaitMs: 0, minBytes: 1, maxBytes: 2 ** 25, topics } as never))
  await once(stuck, 'readable')
  t.equal(await broker.stop(), 0)
})

t.test('stop may be called several times', async (t) => {
  const node = await Node.start(t)
  const broker = node.broker
  const client = await node.connect()
  await Promise.all([broker.stop(), broker.stop()])
  await broker.stop()
  await client.frames.closed
  await t.rejects(node.connect(), 'the port is closed')
})

t.test('a failed start releases the directory', async (t) => {
  const node = await Node.start(t)
  await node.createTopic('orders', 20)
  await node.stop()
  node.isPortTaken = true
  await t.rejects(node.start(), { name: 'Faulted', source: 'net' })
  node.isPortTaken = false
  await node.start()
  t.equal(await node.produce('orders', ['x'], { partition: 19 }), 0)
})

t.test('SIGTERM under load: exit code 0, and no acknowledged record is lost', async (t) => {
  const broker = await startBroker(t, { 'num.partitions': 4, 'controlled.shutdown.timeout.ms': 600_000 })
  const clients = await Promise.all([connect(broker), connect(broker), connect(broker)])
  await clients[0]?.createTopic('orders', 4)
  const acknowledged = new Map<string, number>()
  let isOver = false
  const load = clients.map(async (client, id) => {
    for (let n = 0; !isOver; n++) {
      const values = Array.from({ length: 20 }, (_, i) => `${id}-${n}-${i}`)
      const answers = values.map((value) => client.produce('orders', [value], { partition: n % 4 }))
      for (const [i, answer] of (await Promise.allSettled(answers)).entries()) {
        if (answer.status === 'rejected') isOver = true
        else if (typeof answer.value === 'number') acknowledged.set(values[i] ?? '', n % 4)
      }
    }
  })
  while (acknowledged.size < 2000) await new Promise((resolve) => setTimeout(resolve, 10))
  t.equal(await broker.stop(), 0, 'without waiting for the timeout of the shutdown')
  await Promise.all(load)
  await broker.start()
  t.notMatch(JSON.stringify(broker.events), /recovered/, 'no log needed recovery')
  const again = await connect(broker)
  const found: string[] = []
  for (let partition = 0; partition < 4; partition++) {
    for (let offset = 0; ;) {
      const row = await again.fetch('orders', { partition, offset })
      if (typeof row === 'string') throw new Error(row)
      found.push(...row.values)
      offset = row.nextOffset
      if (offset >= row.highWatermark) break
    }
  }
  const once = new Set(found)
  t.equal(once.size, found.length)
  t.strictSame(
    [...acknowledged.keys()].filter((value) => !once.has(value)),
    [],
  )
  again.frames.end()
})

t.test('a second process with the same directory or port is refused with an explanation', async (t) => {
  const broker = await startBroker(t)
  const port = broker.bootstrap.split(':')[1] ?? ''
  const same = await failedStart(t, ['--data-dir', broker.dataDir, '--port', '0'])
  t.equal(same.code, 1)
  t.match(same.stderr, /is in use by another broker process: stop that one, or choose a different/)
  const other = newDirectory(t)
  const taken = await failedStart(t, ['--data-dir', other, '--port', port])
  t.equal(taken.code, 1)
  t.match(taken.stderr, /port \d+ of 127.0.0.1 is in use by another program/)

  const client = await connect(broker)
  t.match(await client.createTopic('orders'), /-/, 'the first broker works on')
  client.frames.end()
  await broker.kill()
  const successor = new BrokerProcess({ dataDir: broker.dataDir })
  await successor.start()
  t.equal(await successor.stop(), 0, 'the lock ended with its process')
})

async function connect(broker: BrokerProcess): Promise<NodeClient> {
  const [host = '', port] = broker.bootstrap.split(':')
  return new NodeClient(
    new Client(await new NodeNet().connect({ host, port: Number(port), timeoutMs: 5000 })),
  )
}

async function failedStart(t: Test, args: readonly string[]): Promise<{ code: number; stderr: string }> {
  const lograft = new URL('../../src/tools/cli/lograft.ts', import.meta.url).pathname
  const child = spawn(process.execPath, [lograft, 'start', '--json', '--no-http', ...args], {
    env: environment(),
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  t.teardown(() => child.kill('SIGKILL'))
  let stderr = ''
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr += text
  })
  const [code] = (await once(child, 'close')) as [number]
  return { code, stderr }
}
