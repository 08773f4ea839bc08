/** A copy of examples/outbox with the packages that its README installs. */
import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Duplex } from 'node:stream'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { recipeTools } from '../install/cache.ts'
import { type Files, writeFiles } from '../package/installed.ts'
import { root } from '../runner/tiers.ts'

export const { skip } = recipeTools

const source = join(root, 'examples/outbox')

export const exampleFiles: Files = Object.fromEntries(
  readdirSync(source).map((name) => [name, readFileSync(join(source, name), 'utf8')]),
)

/** What postgres.mjs exports. */
export interface Recipe {
  createDatabase(schema?: string, options?: object): Promise<object>
  resetDatabase(schema: string): Promise<void>
  Connection: new (life: AbortSignal) => Duplex
}

export const importExample = <Module>(copy: string, name: string): Promise<Module> =>
  import(pathToFileURL(join(copy, name)).href)

/** Returns the directory of a new copy. @param kafkajs what is installed under that name, relative to the checkout */
export function copyExample(t: Test, files = exampleFiles, kafkajs = 'build/kafkajs'): string {
  const copy = mkdtempSync(join(tmpdir(), 'lograft-outbox-'))
  t.teardown(() => rmSync(copy, { recursive: true, force: true }))
  writeFiles(copy, files)
  const packages = {
    lograft: root,
    kafkajs: join(root, kafkajs),
    fastify: join(root, 'node_modules/fastify'),
    pg: join(recipeTools.modules, 'pg'),
    '@electric-sql': join(recipeTools.modules, '@electric-sql'),
  }
  mkdirSync(join(copy, 'node_modules'))
  for (const [name, path] of Object.entries(packages))
    symlinkSync(path, join(copy, 'node_modules', name), 'junction')
  return copy
}

/** Runs a program in a new copy, and returns the JSON that it prints. */
export async function runInCopy<Printed>(t: Test, program: string, files = exampleFiles): Promise<Printed> {
  const cwd = copyExample(t, { ...files, 'program.mjs': program })
  const { stdout } = await promisify(execFile)(process.execPath, ['program.mjs'], { cwd, timeout: 600_000 })
  return JSON.parse(stdout) as Printed
}
