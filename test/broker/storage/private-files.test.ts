// @slow runs the executable
/** Users outside the owner's group can read no data directory, store or backup, also of an earlier release. */
import { execFileSync } from 'node:child_process'
import { chmodSync, mkdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import { newDirectory } from '../../support/directory.ts'
import { startBroker } from '../../support/process-cluster.ts'
import { commandsFor, lograft } from '../../tools/cli/executable.ts'

const skip = process.platform === 'win32' && 'platform: Windows has no modes'
const modeOf = (path: string): string => (statSync(path).mode & 0o777).toString(8)

t.test('new and existing directories become private', { skip }, async (t) => {
  const top = newDirectory(t)
  const [store, backups, restored] = [join(top, 'store'), join(top, 'backups'), join(top, 'restored')]
  const node = await startBroker(t, {
    'remote.log.storage.system.enable': true,
    'lograft.remote.url': pathToFileURL(store).href,
  })
  for (const path of [node.dataDir, store]) t.match(modeOf(path), /0$/, path)

  await node.stop()
  execFileSync('chmod', ['-R', 'a+rX,g+w', node.dataDir, store])
  await node.start()
  for (const path of [node.dataDir, join(node.dataDir, 'partitions'), store])
    t.equal(modeOf(path), '770', path)

  for (const path of [backups, restored]) {
    mkdirSync(path)
    chmodSync(path, 0o755)
  }
  await commandsFor(node.bootstrap).run('backup', 'create', backups)
  t.match(await lograft(['backup', 'restore', backups, '--data-dir', restored]), { code: 0 })
  t.strictSame([backups, restored].map(modeOf), ['750', '750'])
})
