/**
 * after a failed sync the page cache shows bytes that never reached the disk, and a second sync reports
 * success.
 */
import t from 'tap'
import { FilePool } from '../../../src/log/files/file-pool.ts'
import { openLog } from '../../../src/log/segmented-log.ts'
import { stamp } from '../../../src/records/batch.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { SimDisk } from '../../../src/testkit/world/sim-disk.ts'
import { VirtualClock } from '../../../src/testkit/world/virtual-clock.ts'
import { batchOf } from '../../handlers/fixture.ts'
import { smallSettings } from '../fixture.ts'

const clock = new VirtualClock()

t.test(
  'everything that a restart after a failed sync reports as durable survives a power loss',
  async (t) => {
    for (const failing of ['.log', 'journal']) {
      let isFailing = false
      const disk = new SimDisk({
        canLosePower: true,
        onOperation: ({ kind, path }) => {
          if (!isFailing || kind !== 'sync' || !path.endsWith(failing)) return undefined
          isFailing = false
          return { code: 'EIO' }
        },
      })
      disk.mount().mkdir('/data/p')
      disk.syncAll()
      const open = () => {
        const mount = disk.mount()
        const files = new FilePool({ disk: mount, openMax: 9 })
        const world = { disk: mount, clock }
        return openLog({ world, directory: '/data/p', isReplicated: true, settings: smallSettings, files })
      }
      let log = await open()
      log.appendControlEntry({ kind: 'epochStart', leaderId: 1 }, 1)
      log.stage()
      await log.sync()
      const batch = batchOf(['a'])
      stamp(batch, 0, { baseOffset: 0, leaderEpoch: 1 })
      log.append(batch)
      if (failing === 'journal') log.appendControlEntry({ kind: 'epochStart', leaderId: 1 }, 2)
      isFailing = true
      log.stage()
      await t.rejects(log.sync(), { name: 'Faulted' })
      disk.kill()
      log = await open()
      const { end, durablePosition, endPosition } = log
      t.equal(durablePosition, endPosition, 'the restart reports everything as durable')
      disk.losePower(new SeededRandom(1))
      log = await open()
      t.match(
        { end: log.end, endPosition: log.endPosition },
        { end, endPosition },
        `after a failed sync of ${failing}`,
      )
      await log.close()
    }
  },
)
