import { readdirSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import t from 'tap'
import { root } from '../runner/tiers.ts'

const read = (file: string): string => readFileSync(join(root, file), 'utf8')

interface Manifest {
  readonly dependencies: Readonly<Record<string, string>>
  readonly optionalDependencies: Readonly<Record<string, string>>
  readonly engines: { readonly node: string }
  readonly scripts: Readonly<Record<string, string>>
}

interface LockedPackage {
  readonly dev?: true
  readonly optional?: true
  readonly hasInstallScript?: true
  readonly engines?: { readonly node?: string }
}

const manifest = JSON.parse(read('package.json')) as Manifest
const locked = Object.entries<LockedPackage>(JSON.parse(read('package-lock.json')).packages)

t.test('dependencies are caret ranges, so that users get fixes and no duplicates', async (t) => {
  const ranges = Object.entries({ ...manifest.dependencies, ...manifest.optionalDependencies })
  t.strictSame(
    ranges.filter(([, range]) => !range.startsWith('^')),
    [],
  )
})

t.test('every package that users need supports the oldest Node that lograft does', async (t) => {
  const semver = createRequire(join(root, 'node_modules/fastify/'))('semver') as {
    minVersion(range: string): object
    satisfies(version: object, range: string): boolean
  }
  const oldest = semver.minVersion(manifest.engines.node)
  const refused = locked.filter(
    ([, { dev, optional, engines }]) => !dev && !optional && !semver.satisfies(oldest, engines?.node ?? '*'),
  )
  t.strictSame(
    refused.map(([path]) => path),
    [],
  )
})

t.test('lock files name no registry, so that they work with any', async (t) => {
  const tools = readdirSync(join(root, 'test/install'), { withFileTypes: true }).filter((entry) =>
    entry.isDirectory(),
  )
  for (const file of [
    'package-lock.json',
    ...tools.map(({ name }) => `test/install/${name}/package-lock.json`),
  ]) {
    t.equal(/"resolved": .*/.exec(read(file))?.[0], undefined, file)
  }
})

t.test(
  "no further dependency has an install script, because pnpm fails on one that a user's allowBuilds lacks",
  async (t) => {
    const withScript = locked.filter(([, { dev, hasInstallScript }]) => hasInstallScript && !dev)
    t.strictSame(
      withScript.map(([path]) => path),
      ['node_modules/lz4'],
    )
  },
)

t.test('lograft has no script that npm counts as an install script of a tarball or a git URL', async (t) => {
  t.strictSame(
    ['preinstall', 'install', 'postinstall', 'prepare'].filter((name) => name in manifest.scripts),
    [],
  )
})
