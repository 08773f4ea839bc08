/** A backup must not take a directory for durable because it exists. */
import t from 'tap'
import { BackupFolder } from '../../src/backup/format/backup-folder.ts'
import { SimDisk } from '../../src/sim/sim-disk.ts'
import { Unlucky } from '../unlucky.ts'

for (const existing of ['/backups/daily', '/backups/daily/objects/ca']) {
  t.test(
    `an object survives a power loss although ${existing} was never synced by its creator`,
    async (t) => {
      const disk = new SimDisk({ canLosePower: true })
      const open = () => new BackupFolder(disk.mount(), '/backups/daily')
      disk.mount().mkdir('/backups/daily')
      const folder = open()
      await folder.lock()
      disk.mount().mkdir(existing)
      const object = await folder.writeObject([Buffer.from('a')])
      t.match(object.sha256, /^ca/)
      disk.losePower(new Unlucky(1))
      t.ok(open().hasObject(object))
    },
  )
}
