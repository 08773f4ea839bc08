import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { root } from '../runner/tiers.ts'

const read = (file: string): string => readFileSync(join(root, file), 'utf8')

t.test('dependencies are caret ranges, so that users get fixes and no duplicates', async (t) => {
  const manifest = JSON.parse(read('package.json')) as Record<string, Record<string, string>>
  const ranges = Object.entries({ ...manifest.dependencies, ...manifest.optionalDependencies })
  t.strictSame(
    ranges.filter(([, range]) => !range.startsWith('^')),
    [],
  )
})

t.test("light-my-request is optional with fastify's range, so that Yarn 1 installs on Node 20", async (t) => {
  const rangeIn = (file: string, field: string): unknown => JSON.parse(read(file))[field]['light-my-request']
  t.equal(
    rangeIn('package.json', 'optionalDependencies'),
    rangeIn('node_modules/fastify/package.json', 'dependencies'),
  )
})

t.test('lock files name no registry, so that they work with any', async (t) => {
  for (const file of ['package-lock.json', 'test/install/node/package-lock.json']) {
    t.equal(/"resolved": .*/.exec(read(file))?.[0], undefined, file)
  }
})

t.test(
  "no further dependency has an install script, because pnpm fails on one that a user's allowBuilds lacks",
  async (t) => {
    const lock = JSON.parse(read('package-lock.json')) as {
      packages: Record<string, { dev?: true; hasInstallScript?: true }>
    }
    const withScript = Object.entries(lock.packages).filter(
      ([, { dev, hasInstallScript }]) => hasInstallScript && !dev,
    )
    t.strictSame(
      withScript.map(([path]) => path),
      ['node_modules/lz4', 'node_modules/protobufjs'],
    )
  },
)
