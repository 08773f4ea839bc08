// @slow cuts the power at every step of a salvage
/** What the only replica of a log holds after an accepted loss, and which losses cannot be accepted. */
import t from 'tap'
import { batchPositions } from '../../../src/records/scan.ts'
import { clusterLog, SimulatedCluster, values } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'

const one = { brokers: 1, settings: { 'log.segment.bytes': 1024 } }

function pathsIn(cluster: SimulatedCluster, directory: string, suffix: string): string[] {
  return [...cluster.files(1).keys()].filter((path) => path.startsWith(directory) && path.endsWith(suffix))
}

/** Flips one bit in the batch at `offset`, by default in its last byte. */
async function corrupt(cluster: SimulatedCluster, directory: string, offset: number, byte?: number) {
  const files = cluster.files(1)
  for (const path of pathsIn(cluster, directory, '.log')) {
    const bytes = files.get(path) ?? Buffer.alloc(0)
    for (const at of batchPositions(bytes)) {
      if (Number(bytes.readBigInt64BE(at)) !== offset) continue
      const position = at + (byte ?? 11 + bytes.readInt32BE(at + 8))
      bytes.writeUInt8(bytes.readUInt8(position) ^ 4, position)
      return await cluster.setFiles(1, files)
    }
  }
  throw new Error(`there is no batch at offset ${offset}`)
}

/** Writes a transaction at 0 with its marker at 1, a committed one at 2 and 3, and six plain records. */
async function writeTransactions(cluster: SimulatedCluster, ending: 'commit' | 'abort') {
  await cluster.start()
  const directory = await cluster.createTopic('orders', 1)
  await cluster.withClient(async (client) => {
    const producer = client.producer({ transactionalId: 'x' })
    const first = producer.transaction()
    await first.send({ topic: 'orders', value: 'first' })
    await first[ending]()
    await producer.transaction((second) => second.send({ topic: 'orders', value: 'second' }))
  })
  await cluster.pass(500)
  await cluster.produce('orders', values('a', 6))
  const records = await cluster.consume('orders')
  await cluster.stop()
  return { directory, records }
}

for (const [ending, hasSnapshots, outcome] of [
  ['abort', true, /offset 0 .*is aborted, as it was/],
  ['commit', true, /offset 0 .*is committed, as it was/],
  ['commit', false, /offset 0 .*is aborted, because its outcome is unknown/],
] as const) {
  t.test(`a lost ${ending} marker is replaced, ${hasSnapshots ? 'with' : 'without'} snapshots`, (t) =>
    SimulatedCluster.run(one, async (cluster) => {
      const { directory, records } = await writeTransactions(cluster, ending)
      const removeDerived = () =>
        cluster.remove(1, `${directory}/clean`, ...pathsIn(cluster, directory, '.producers'))
      await corrupt(cluster, directory, 1)
      if (!hasSnapshots) await removeDerived()
      cluster.acceptLoss(1, directory)
      await cluster.start()
      t.match(cluster.eventsOf(1, 'partition.loss.accepted'), whole([{ message: outcome }]))
      const expected = records.filter((record) => hasSnapshots || record !== '0 first')
      t.strictSame(await cluster.consume('orders'), expected)
      await cluster.stop()
      await removeDerived()
      await cluster.start()
      t.strictSame(await cluster.consume('orders'), expected, 'the batches alone say the same')
    }),
  )
}

t.test('the loss of a whole aborted transaction does not hide the next one', (t) =>
  SimulatedCluster.run(one, async (cluster) => {
    const { directory, records } = await writeTransactions(cluster, 'abort')
    for (const offset of [0, 1]) await corrupt(cluster, directory, offset)
    cluster.acceptLoss(1, directory)
    await cluster.start()
    t.strictSame(await cluster.consume('orders'), records)
  }),
)

t.test('transactions that span a gap stay whole, and without snapshots a narrow gap is refused', (t) =>
  SimulatedCluster.run(one, async (cluster) => {
    await cluster.start()
    const directory = await cluster.createTopic('orders', 1)
    await cluster.withClient(async (client) => {
      const open = ['x', 'y'].map((transactionalId) => client.producer({ transactionalId }).transaction())
      for (const transaction of open) await transaction.send({ topic: 'orders', value: 'open' })
      await cluster.produce('orders', values('a', 6))
      for (const transaction of open) await transaction.commit()
    })
    await cluster.pass(500)
    const records = await cluster.consume('orders')
    await cluster.stop()
    await corrupt(cluster, directory, 2)
    cluster.acceptLoss(1, directory)
    const files = cluster.files(1)
    await cluster.start()
    t.strictSame(await cluster.consume('orders'), records.toSpliced(2, 1))
    await cluster.stop()

    await cluster.setFiles(1, files)
    await cluster.remove(1, `${directory}/clean`, ...pathsIn(cluster, directory, '.producers'))
    const inDirectory = () => [...cluster.files(1)].filter(([path]) => path.startsWith(directory))
    const before = inDirectory()
    await cluster.start()
    t.match(
      cluster.eventsOf(1, 'partition.offline'),
      whole([{ message: /2 transactions .* remove \S+0\.log/ }]),
    )
    t.strictSame(inDirectory(), before)
  }),
)

for (const [part, offset, byte] of [
  ['records', 3, undefined],
  ['epoch', 4, 14],
] as const) {
  t.test(`after a clean stop, only the batch with corrupt ${part} is given up`, (t) =>
    SimulatedCluster.run(one, async (cluster) => {
      await cluster.start()
      const directory = await cluster.createTopic('orders', 1)
      await cluster.produce('orders', values('a', 9))
      const records = await cluster.consume('orders')
      await cluster.stop()
      await corrupt(cluster, directory, offset, byte)
      cluster.acceptLoss(1, directory)
      await cluster.start()
      t.match(
        cluster.eventsOf(1, 'partition.loss.accepted'),
        whole([{ message: `offsets ${offset} to ${offset} are lost` }]),
      )
      t.strictSame(await cluster.consume('orders'), records.toSpliced(offset, 1))
    }),
  )
}

t.test('a read of a corrupt batch names the file that accepts its loss', (t) =>
  SimulatedCluster.run(one, async (cluster) => {
    const { directory } = await writeTransactions(cluster, 'commit')
    await corrupt(cluster, directory, 0)
    await cluster.start()
    await cluster.withClient(async (client) => {
      const records = client.consumer({ topics: ['orders'], from: 'beginning' })[Symbol.asyncIterator]()
      void Promise.allSettled([records.next()])
      await cluster.until(() => cluster.eventsOf(1, 'partition.read.failed').length > 0)
    })
    const [event] = cluster.eventsOf(1, 'partition.read.failed')
    t.match(event?.message, directory.replace('partitions/', 'accept-loss-'))
    t.notMatch(event?.message, 'bytes:')
  }),
)

t.test('a data directory without partitions and identity is not said to hold partitions', (t) =>
  SimulatedCluster.run(one, async (cluster) => {
    await writeTransactions(cluster, 'commit')
    await cluster.remove(1, 'partitions', 'identity.json')
    await t.rejects(cluster.start(), { message: /has lost identity.json and all of partitions/ })
  }),
)

t.test('a power loss at any step of replacing a marker leads to the same result', async (t) => {
  const { files, directory, records } = await SimulatedCluster.run(one, async (cluster) => {
    const written = await writeTransactions(cluster, 'commit')
    await corrupt(cluster, written.directory, 1)
    cluster.acceptLoss(1, written.directory)
    return { ...written, files: cluster.files(1) }
  })
  for (let step = 1, hasCrashed = true; hasCrashed; step++) {
    await SimulatedCluster.run({ ...one, seed: step }, async (cluster) => {
      const machine = cluster.machine(1)
      await cluster.setFiles(1, files)
      machine.remove([])
      let left = step
      machine.onDisk = ({ kind, path }) =>
        kind !== 'read' && path.includes(directory) && --left === 0 ? 'powerOff' : undefined
      await Promise.race([machine.start(), cluster.pass(500)])
      machine.onDisk = null
      hasCrashed = left <= 0
      machine.losePower()
      await cluster.start()
      t.strictSame(await cluster.consume('orders'), records, `step ${step}`)
    })
  }
})

t.test('a single broker refuses to continue without records of the cluster log', async (t) => {
  for (const keptBytes of [0, 100]) {
    await SimulatedCluster.run(one, async (cluster) => {
      const { records } = await writeTransactions(cluster, 'commit')
      const files = cluster.files(1)
      const [segment = ''] = pathsIn(cluster, clusterLog, '.log')
      const truncated = files.get(segment)?.subarray(0, keptBytes) ?? null
      await cluster.setFiles(1, new Map(files).set(segment, truncated))
      cluster.acceptLoss(1, clusterLog)
      const before = cluster.files(1)
      await t.rejects(cluster.start(), {
        message: /cannot be accepted.* producer ids.* whole data directory/,
      })
      t.strictSame(cluster.files(1), before)
      await cluster.setFiles(1, files)
      await cluster.start()
      t.strictSame(await cluster.consume('orders'), records)
    })
  }
})

t.test('a lost directory is reported as a loss of unknown size, and a snapshot topic needs an offset', (t) =>
  SimulatedCluster.run(one, async (cluster) => {
    await cluster.start()
    const plain = await cluster.createTopic('plain', 1)
    const state = await cluster.createTopic('state', 1, { 'cleanup.policy': 'snapshot' })
    for (const topic of ['plain', 'state']) await cluster.produce(topic, ['a'])
    await cluster.stop()
    await cluster.remove(1, plain, state)
    for (const directory of [plain, state]) cluster.acceptLoss(1, directory)
    await cluster.start()
    t.match(
      cluster.eventsOf(1, 'partition.loss.accepted'),
      whole([{ message: /any records from offset 0 on are lost/ }]),
    )
    const [offline] = cluster.eventsOf(1, 'partition.offline')
    t.match(offline?.message, /^state-0 .*lograft snapshot list/)
    t.notMatch(offline?.message, /bytes:|create the empty file/)
    await cluster.stop()
    cluster.acceptLoss(1, state, '7')
    await cluster.start()
    t.equal(await cluster.produce('state', ['b']), 7)
  }),
)
