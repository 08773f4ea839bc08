// @integration needs Linux
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import t from 'tap'
import { dirtiesFast, isWriteBackNear } from '../../src/io/write-back.ts'

const statistics = (dirty: number, writeback: number): string =>
  [
    'nr_free_pages 1000000',
    `nr_dirty ${dirty}`,
    `nr_writeback ${writeback}`,
    'nr_writeback_temp 999999',
    'nr_dirty_threshold 1200000',
    'nr_dirty_background_threshold 600000',
    '',
  ].join('\n')

t.test('write-back is near when many pages are dirty or under write-back', async (t) => {
  t.notOk(isWriteBackNear(statistics(0, 0)))
  t.notOk(isWriteBackNear(statistics(140_000, 5000)))
  t.ok(isWriteBackNear(statistics(150_000, 0)), 'a quarter of the threshold')
  t.ok(isWriteBackNear(statistics(0, 6000)))
  t.notOk(isWriteBackNear(''), 'a system without /proc/vmstat')
})

t.test('writes are fast when the threshold is reached before pages are 30 s old', async (t) => {
  const dirtied = (pages: number): string => `nr_dirtied ${pages}\nnr_dirty_background_threshold 600000\n`
  t.ok(dirtiesFast(dirtied(5000), dirtied(6000), 50))
  t.notOk(dirtiesFast(dirtied(5000), dirtied(5900), 50))
  t.notOk(dirtiesFast(dirtied(5000), dirtied(6000), 100))
  t.notOk(dirtiesFast('', dirtied(6000), Infinity), 'the first sample')
  t.notOk(dirtiesFast('', '', 50), 'a system without /proc/vmstat')
})

t.test(
  'the running kernel has the counters',
  { skip: process.platform !== 'linux' && 'platform: not Linux' },
  async (t) => {
    const now = readFileSync('/proc/vmstat', 'latin1').slice(0, 4096) // as many bytes as WriteBack reads
    t.ok(isWriteBackNear(now.replace(/^nr_dirty .*$/m, 'nr_dirty 999999999')))
    t.ok(dirtiesFast(now.replace(/^nr_dirtied .*$/m, 'nr_dirtied 0'), now, 0.001))
  },
)

t.test('WriteBack does not fail when the process may open no more files', async (t) => {
  const script = `
    import { openSync } from 'node:fs'
    import { WriteBack } from '${new URL('../../src/io/write-back.js', import.meta.url)}'
    let code
    while (!code) try { openSync('/dev/null', 'r') } catch (error) { code = error.code }
    console.log(code, new WriteBack().isNear)`
  const command = `ulimit -n 64 && exec "${process.execPath}" --input-type=module --eval "$SCRIPT"`
  const run = spawnSync('sh', ['-c', command], {
    encoding: 'utf8',
    env: { PATH: process.env.PATH, SCRIPT: script },
  })
  t.equal(run.stdout, 'EMFILE false\n', run.stderr)
})
