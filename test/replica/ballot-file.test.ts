/** A stored ballot survives a power failure. */
import t from 'tap'
import { FilePool } from '../../src/log/files/file-pool.ts'
import { BallotFile } from '../../src/replica/ballot-file.ts'
import { SeededRandom } from '../../src/sim/seeded-random.ts'
import { SimDisk } from '../../src/sim/sim-disk.ts'

const ballot = { epoch: 1, votedFor: 2 }

t.test('the first vote of a partition survives a loss of power, though its folder is as new', async (t) => {
  // The seed decides which unsynced writes survive.
  for (let seed = 0; seed < 20; seed++) {
    const disk = new SimDisk({ canLosePower: true })
    const open = (): BallotFile => {
      const mount = disk.mount()
      const files = new FilePool({ disk: mount, openMax: 8 })
      return new BallotFile({ disk: mount, files, folder: '/partitions/t-0' })
    }
    disk.mount().mkdir('/partitions')
    disk.syncAll()
    disk.mount().mkdir('/partitions/t-0')
    await open().store(ballot)
    disk.losePower(new SeededRandom(seed))
    t.ok(disk.mount().stat('/partitions/t-0') !== null, `the folder is there, seed ${seed}`)
    t.same(open().read(), ballot, `seed ${seed}`)
  }
})

t.test('a copy target is stored unless an earlier release may read the file (R-52, R-60)', async (t) => {
  const copying = { ...ballot, copyTarget: { epoch: 1, position: 2 ** 40 } }
  for (const isStored of [true, false]) {
    const disk = new SimDisk({}).mount()
    const options = { disk, files: new FilePool({ disk, openMax: 8 }), folder: '/partitions/t-0' }
    disk.mkdir(options.folder)
    await new BallotFile({ ...options, storesCopyTarget: () => isStored }).store(copying)
    t.strictSame(new BallotFile(options).read(), isStored ? copying : ballot)
  }
})
