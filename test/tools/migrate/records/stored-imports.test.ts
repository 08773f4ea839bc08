// @slow runs the command line
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { startCluster } from '../../../../src/testkit/embedded/embedded.ts'
import { newDirectory } from '../../../support/directory.ts'
import { whole } from '../../../support/whole.ts'
import { clusterFor } from '../../../testkit/embedded/fixture.ts'
import { lograft } from '../../cli/executable.ts'
import { copy, expectSame, Side, topic } from './fixture.ts'

t.setTimeout(300_000)

async function startSource(test: Test): Promise<Side> {
  const source = new Side(test, (await clusterFor(test, { topics: [topic] })).bootstrap)
  await source.import([], 2 ** 33, 2 ** 33)
  await source.transact('commit', ['a=1', 'b=1'])
  await source.transact('abort', ['c=1'])
  await source.transact('commit', ['a=2'])
  return source
}

t.test('a copy continues into a target that was restored from a backup', async (t) => {
  const source = await startSource(t)
  const original = await clusterFor(t, { topics: [topic] })
  await copy({ source, target: new Side(t, original.bootstrap) })
  const [backup, dataDir] = [join(newDirectory(t), 'backup'), newDirectory(t)]
  t.match(await lograft(['backup', 'create', backup, '--bootstrap', original.bootstrap.join()]), { code: 0 })
  t.match(await lograft(['backup', 'restore', backup, '--data-dir', join(dataDir, 'node-1')]), { code: 0 })
  await using restored = await startCluster({ dataDir })
  const sides = { source, target: new Side(t, restored.bootstrap) }
  await expectSame(t, sides)
  await source.send(['d=1'])
  t.match(await copy(sides), whole([{ copiedRecords: 1 }]))
  await expectSame(t, sides)
})
