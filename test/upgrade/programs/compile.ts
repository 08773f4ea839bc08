/** Type-checks the programs of a release's manual, its examples and its type tests. */
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { root } from '../../runner/tiers.ts'
import type { Block } from './manual.ts'
import type { EntryPoints } from './type-breaks.ts'
import { withUpgradeSteps } from './upgrade-steps.ts'

/** What the fragments of the manual take from the text around them. */
const context = `
declare const client: import('lograft/client').Client
declare const cluster: import('lograft').Cluster
declare const startCluster: typeof import('lograft').startCluster
declare const simulate: typeof import('lograft/testing').simulate
`

/** Today's test doubles are compiled with every release, since its manual has none. */
const doubles = 'doubles.ts'

export function writePrograms(directory: string, checkout: string, blocks: readonly Block[]): void {
  const write = (name: string, text: string) => writeFileSync(join(directory, name), withUpgradeSteps(text))
  symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'))
  write('package.json', '{ "type": "module" }')
  write('context.d.ts', context)
  for (const { place, language, code } of blocks) write(`${place.replace(/\W/g, '-')}.${language}`, code)
  const examples = join(checkout, 'examples')
  if (existsSync(examples)) cpSync(examples, join(directory, 'examples'), { recursive: true })
  // JavaScript allows a private name in an optional chain, but the compiler takes it for a syntax error.
  for (const name of existsSync(examples)
    ? readdirSync(examples, { recursive: true, encoding: 'utf8' })
    : []) {
    const path = join('examples', name)
    if (/\.m?js$/.test(name)) write(path, readFileSync(join(directory, path), 'utf8').replaceAll('?.#', '.#'))
  }
  // That file uses every export, also those that the manual does not show.
  const typeTests = readdirSync(join(checkout, 'test/types'))
    .filter((name) => name !== 'released-names.ts')
    .map((name) => join(checkout, 'test/types', name))
  for (const file of [...typeTests, join(root, 'test/types', doubles)]) {
    const code = readFileSync(file, 'utf8')
    write(
      basename(file),
      code.replace(/'[./]+client\/(?:client|[\w-]+(\/[\w-]+))\.ts'/g, "'lograft/client$1'"),
    )
  }
}

/** Returns the compiler's messages by their position. */
export function compile(directory: string, entryPoints: EntryPoints): Map<string, string> {
  const compilerOptions = {
    strict: true,
    checkJs: true,
    noEmit: true,
    skipLibCheck: true,
    experimentalDecorators: true,
    module: 'nodenext',
    lib: ['esnext'],
    types: ['node'],
    paths: Object.fromEntries(Object.entries(entryPoints).map(([name, file]) => [name, [file]])),
  }
  writeFileSync(join(directory, 'tsconfig.json'), JSON.stringify({ compilerOptions }))
  const { stdout } = spawnSync(join(root, 'node_modules/.bin/tsc'), ['--singleThreaded'], {
    cwd: directory,
    encoding: 'utf8',
  })
  return new Map(
    [...stdout.matchAll(/^(\S*) ?error .*/gm)].map(([message, position = '']) => [position, message]),
  )
}
