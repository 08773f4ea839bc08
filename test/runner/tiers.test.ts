import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { whole } from '../support/whole.ts'
import { findTests, root, testFileOf } from './tiers.ts'
import { batchesOf, unitsOf } from './units.ts'

const read = (path: string) => readFileSync(join(root, path), 'utf8')
const files = findTests(['test'])
const fast = files.filter(({ tier }) => tier === 'fast').map(({ path }) => path)

t.test('the marks of a file decide its tier', async (t) => {
  t.match(testFileOf('a', '// @ts-expect-error\n'), { tier: 'fast' })
  t.match(testFileOf('a', '// @slow\r\n'), { tier: 'ci' })
  t.match(
    testFileOf('a', '// @needs kafka go\r\n'),
    whole({ tier: 'ci', needs: ['kafka', 'go'], needsTool: true }),
  )
  t.match(testFileOf('a', '// @needs linux root\n'), { tier: 'ci', needsTool: false })
  t.match(testFileOf('a', '// @slow simulates a day\n// @release\n'), { tier: 'release' })
  t.throws(() => testFileOf('a', '// @slwo\n'), /a has the mark @slwo: the marks are needs/)
})

t.test("CI tests the lz4 addon, whose failure the codec's fallback would hide", async (t) => {
  t.match(findTests(['test/records/native-lz4.test.ts']), whole([{ tier: 'ci' }]))
})

t.test('a file that is named runs in any tier', async (t) => {
  t.match(findTests(['test/wire/go.test.ts'], ['fast']), whole([{ path: 'test/wire/go.test.ts' }]))
  t.throws(() => findTests(['test/absent']), /there is no test file or directory test\/absent/)
})

t.test('neighbors in a tier share a process, unless they need a tool or opt out', async (t) => {
  const sources = {
    a: '',
    b: '// @needs go',
    c: '',
    d: '// @isolated',
    e: '',
    f: '// @slow',
    g: 't.jobs = 2',
  }
  const units = Object.entries(sources).flatMap(([path, source]) => unitsOf(testFileOf(path, source)))
  const batches = batchesOf(units, 2).map((batch) => batch.map(({ name }) => name).join(''))
  t.strictSame(batches, ['ac', 'e', 'd', 'g', 'f', 'b'])
})

t.test('a file declares the tools that it uses, by their names in install.sh', async (t) => {
  const parts = [...read('test/install/install.sh').matchAll(/^# {3}([a-z-]+) /gm)].map(([, part]) => part)
  const uses = {
    debian: /\bmissing\('|chromiumPath/,
    kafka: /\bkafkaJars/,
    flink: /flinkJars/,
    spark: /sparkJars/,
    postgres: /postgresSkip/,
    stores: /s3ServersSkip/,
  }
  const wrong = files.flatMap(({ path, needs }) => {
    const source = path.startsWith('test/runner/') ? '' : read(path)
    const used = Object.entries(uses).flatMap(([part, use]) => (use.test(source) ? part : []))
    if (needs.length === 0 && /notInstalled\(|not installed: |Tools\.skip/.test(source)) used.push('its tool')
    const unknown = needs.filter((need) => ![...parts, 'linux', 'root'].includes(need))
    return [
      ...used.filter((part) => !needs.includes(part)).map((part) => `${path} does not declare ${part}`),
      ...unknown.map((need) => `${path} needs ${need}, which is no part`),
    ]
  })
  t.strictSame(wrong, [])
})

t.test('CI installs what its tests need', async (t) => {
  const installed = [
    'linux',
    'root',
    ...(/install\.sh ([a-z -]+)/.exec(read('.ci/run'))?.[1]?.split(' ') ?? []),
  ]
  const wrong = files.filter(
    ({ tier, needs }) => tier === 'ci' && needs.some((one) => !installed.includes(one)),
  )
  t.strictSame(wrong, [])
})

t.test("the fast tier tests the README's promises, and every directory of src and client", async (t) => {
  const directoriesOf = (top: string) =>
    readdirSync(join(root, top), { withFileTypes: true }).flatMap((entry) =>
      entry.isDirectory() ? entry.name : [],
    )
  const mirrors = [...directoriesOf('src'), ...directoriesOf('client').map((name) => `client/${name}`)]
  const untested = mirrors.filter((name) => !fast.some((file) => file.startsWith(`test/${name}/`)))
  t.strictSame(untested, [])
  t.ok(fast.includes('test/promises.test.ts'))
})
