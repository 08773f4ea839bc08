import t from 'tap'
import { bugs } from './bugs.ts'
import { bugsAffectedBy } from './changed.ts'

const affectedBy = async (...paths: string[]) =>
  (await bugsAffectedBy(new Set(paths), bugs)).map(({ name }) => name)

t.test('a bug is planted again when its code, its definition or its checker has changed', async (t) => {
  const edited = 'synchronous calls wait for a hung disk without a deadline'
  const always = await affectedBy('README.md')
  t.ok(always.length < bugs.length / 10, `${always.length} bugs have no known checker`)
  t.notOk(always.includes(edited))
  for (const path of [
    'src/io/deadline-disk.ts',
    'test/sim/bugs/storage.ts',
    'test/sim/bugs/scenarios.ts',
    'test/sim/hung-disks.ts',
  ])
    t.ok((await affectedBy(path)).includes(edited), path)
  t.ok(
    (await affectedBy('src/log/segmented-log.ts')).includes(
      'records are acknowledged before they are synced',
    ),
  )
})
