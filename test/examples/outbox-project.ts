/** A copy of examples/outbox with the packages that its README installs. */
import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Duplex } from 'node:stream'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { type Files, writeFiles } from '../package/installed.ts'
import { root } from '../runner/tiers.ts'

export const source = join(root, 'examples/outbox')

export const exampleFiles: Files = Object.fromEntries(
  readdirSync(source).map((name) => [name, readFileSync(join(source, name), 'utf8')]),
)

/** What postgres.mjs exports. */
export interface Recipe {
  createDatabase(schema?: string): Promise<object>
  resetDatabase(schema: string): Promise<void>
  Connection: new (life: AbortSignal) => Duplex
}

export const importExample = <Module>(name: string): Promise<Module> =>
  import(pathToFileURL(join(source, name)).href)

const packages = {
  lograft: '.',
  kafkajs: 'build/kafkajs',
  fastify: 'node_modules/fastify',
  pg: 'node_modules/pg',
  '@electric-sql': 'node_modules/@electric-sql',
}

/** Runs a program in a new copy, and returns the JSON that it prints. */
export async function runInCopy<Printed>(t: Test, program: string, files = exampleFiles): Promise<Printed> {
  const cwd = mkdtempSync(join(tmpdir(), 'lograft-outbox-'))
  t.teardown(() => rmSync(cwd, { recursive: true, force: true }))
  writeFiles(cwd, { ...files, 'program.mjs': program })
  mkdirSync(join(cwd, 'node_modules'))
  for (const [name, path] of Object.entries(packages))
    symlinkSync(join(root, path), join(cwd, 'node_modules', name), 'junction')
  const { stdout } = await promisify(execFile)(process.execPath, ['program.mjs'], { cwd, timeout: 280_000 })
  return JSON.parse(stdout) as Printed
}
