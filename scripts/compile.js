/**
 * Compiles the sources that have changed to JavaScript in build/, without checking their types. A type check reads the
 * whole project, which would take most of the time between an edit and a test's result. This script is JavaScript
 * because nothing is compiled yet.
 *
 * Usage: node scripts/compile.js DIRECTORY...
 */
import { spawnSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs'
import { join, sep } from 'node:path'
import { fileURLToPath } from 'node:url'

process.chdir(fileURLToPath(new URL('..', import.meta.url)))

const stampsFile = 'build/compiled.json'
const directories = process.argv.slice(2)

/** A stamp is compared for equality, because a restored file may be older than its output. */
function stampOf(path) {
  const { mtimeMs, size } = statSync(path)
  return `${mtimeMs} ${size}`
}

/** The console is left to the bundler, and test/install holds the packages of other projects. */
function sourcesIn(directory) {
  return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    const path = join(directory, entry.name)
    if (entry.name === 'node_modules' || path === join('src', 'services', 'console')) return []
    if (entry.isDirectory()) return sourcesIn(path)
    return /^[^.].*\.ts$/.test(entry.name) ? [path] : []
  })
}

function remove(path) {
  if (existsSync(path)) unlinkSync(path)
}

function outputOf(source) {
  return join('build', source.replace(/\.ts$/, '.js'))
}

/** The output of a file depends on no other file (`isolatedModules`), so tsc need not read the imports. */
function compile(sources) {
  const project = `build/compile-${process.pid}.json`
  const compilerOptions = {
    noCheck: true,
    noResolve: true,
    lib: ['ES5'],
    types: [],
    composite: false,
    declaration: false,
    emitDeclarationOnly: false,
    tsBuildInfoFile: null,
  }
  const files = sources.map((source) => join('..', source))
  writeFileSync(project, JSON.stringify({ extends: '../tsconfig.json', compilerOptions, files, include: [] }))
  const tsc = ['node_modules/typescript/bin/tsc', '--project', project]
  const { status } = spawnSync(process.execPath, tsc, { stdio: 'inherit' })
  remove(project)
  if (status !== 0) process.exit(1)
}

mkdirSync('build', { recursive: true })
const compiler = ['tsconfig.json', 'node_modules/typescript/package.json'].map(stampOf).join(' ')
const stamps = existsSync(stampsFile) ? JSON.parse(readFileSync(stampsFile, 'utf8')) : {}
const current = new Map(directories.flatMap(sourcesIn).map((path) => [path, `${stampOf(path)} ${compiler}`]))

for (const path of Object.keys(stamps)) {
  if (current.has(path) || !directories.includes(path.split(sep)[0])) continue
  for (const output of [outputOf(path), `${outputOf(path)}.map`]) remove(output)
  delete stamps[path]
}
const changed = [...current.keys()].filter(
  (path) => stamps[path] !== current.get(path) || !existsSync(outputOf(path)),
)
if (changed.length > 0) {
  // A compilation that fails still writes output, which must not pass for that of the earlier source.
  for (const path of changed) remove(outputOf(path))
  compile(changed)
}
writeFileSync(stampsFile, JSON.stringify({ ...stamps, ...Object.fromEntries(current) }))
