/**
 * `npm run coverage [-- ARGUMENTS]`: runs tests under c8, and prints their coverage by directory. The arguments are those
 * of test/run.ts, and the default is the fast tier. Processes that run the bundle are not counted.
 */
import { spawnSync } from 'node:child_process'
import { readFileSync, rmSync } from 'node:fs'
import { dirname, join, relative, sep } from 'node:path'
import { transformSync } from 'esbuild'
import { root } from './runner/tiers.ts'

const measures = ['lines', 'branches', 'functions'] as const
type Measure = (typeof measures)[number]
type FileCoverage = Record<Measure, { readonly total: number; readonly covered: number }>

const reports = join(root, 'build/coverage')
const selection = process.argv.length > 2 ? process.argv.slice(2) : ['--tier', 'fast']
rmSync(reports, { recursive: true, force: true })
const { status } = spawnSync(
  process.execPath,
  [
    'node_modules/c8/bin/c8.js',
    ...[
      '--all',
      '--include=src/**',
      '--include=client/**',
      '--exclude=src/console/**',
      '--extension=.ts',
      '--merge-async',
    ],
    ...['--reporter=json-summary', '--reporter=lcov', `--reports-dir=${reports}`],
    ...[process.execPath, 'test/run.ts', ...selection],
  ],
  // V8 counts less precisely in code that comes from the compile cache.
  { cwd: root, stdio: 'inherit', env: { ...process.env, NODE_DISABLE_COMPILE_CACHE: '1' } },
)

const summary: Record<string, FileCoverage> = JSON.parse(
  readFileSync(join(reports, 'coverage-summary.json'), 'utf8'),
)
const directories = new Map<string, FileCoverage[]>()
for (const [path, file] of Object.entries(summary)) {
  const source = relative(root, path)
  if (!/^(src|client)\b/.test(source) || hasOnlyTypes(source)) continue
  for (const name of [dirname(source).split(sep).slice(0, 2).join('/'), 'total'])
    directories.set(name, [...(directories.get(name) ?? []), file])
}

/** Such a file is never loaded, so c8 reports all its lines as missed. */
function hasOnlyTypes(source: string): boolean {
  const { code } = transformSync(readFileSync(join(root, source), 'utf8'), { loader: 'ts' })
  return code === ''
}

function percentage(files: readonly FileCoverage[], measure: Measure): string {
  const sum = (key: 'total' | 'covered') => files.reduce((count, file) => count + file[measure][key], 0)
  return sum('total') === 0 ? '-' : `${((100 * sum('covered')) / sum('total')).toFixed(1)}%`
}

const printRow = (name: string, cells: readonly string[]) =>
  console.log(name.padEnd(22) + cells.map((cell) => cell.padStart(11)).join(''))

printRow('directory', measures)
for (const [name, files] of [...directories].sort(([a], [b]) => a.localeCompare(b)))
  printRow(
    name,
    measures.map((measure) => percentage(files, measure)),
  )
console.log(`Line by line: ${join(reports, 'lcov-report/index.html')}`)
process.exitCode = status ?? 1
