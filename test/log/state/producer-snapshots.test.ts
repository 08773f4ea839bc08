import t from 'tap'
import { ControlEntries } from '../../../src/log/state/control-entries.ts'
import { ProducerSnapshots } from '../../../src/log/state/producer-snapshots.ts'
import { Transactions } from '../../../src/log/state/transactions.ts'
import { Bench, directory } from '../fixture.ts'

t.test('a snapshot that is deleted and written again while it waits for its sync', async (t) => {
  for (let steps = 0; steps < 20; steps++) {
    const bench = new Bench({ openMax: 2 })
    bench.mount.mkdir(directory)
    const options = { disk: bench.mount, files: bench.files, directory }
    const snapshots = new ProducerSnapshots(options, new Transactions(), [], 0)
    const others = ['a', 'b'].map((name) => bench.files.open(`${directory}/${name}`, 'create'))
    snapshots.write({ offset: 7, epoch: 1, entries: [] })
    for (const file of others) file.write([Buffer.alloc(10)], 0)
    const synced = Promise.all([others[0]?.sync(), snapshots.sync()])
    snapshots.removeAbove(0)
    for (let i = 0; i < steps; i++) await null
    snapshots.write({ offset: 7, epoch: 2, entries: [] })
    await synced
    await snapshots.sync()
    t.equal(
      snapshots.newest(10, new ControlEntries({ offset: 0, position: 0, epoch: 2, start: 0 }))?.offset,
      7,
      `after ${steps} steps`,
    )
  }
})
