/** Runs the same program under Node and under `simulate`. */
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { simulate } from '../../../src/testkit/simulate/testing.ts'
import { quiet } from './failures.ts'

export interface Results {
  readonly inNode: Record<string, unknown>
  readonly simulated: Record<string, unknown>
  readonly warnings: readonly string[]
}

/** The source of a function that describes a value as JSON. */
export const shapeSource = `const shape = (value) => ({
  tag: Object.prototype.toString.call(value),
  members: Object.fromEntries(Object.keys(Object(value)).map((key) => [key, typeof value[key]])),
})`

/**
 * Runs a program under Node and under the simulation, and returns both results.
 * @param entry the path of the program. The program must pass its result to the global function `report`.
 * @param strict if true, the simulation fails, rather than warns, where it would behave differently from Node
 */
export async function resultsOf(
  entry: string,
  env: Record<string, string> = {},
  strict = true,
): Promise<Results> {
  const cwd = dirname(entry)
  const report = join(cwd, 'report.cjs')
  writeFileSync(report, 'globalThis.report = (result) => console.log(JSON.stringify(result))')
  const { stdout } = await promisify(execFile)(process.execPath, ['--require', report, entry], {
    cwd,
    env: { ...process.env, NODE_OPTIONS: '', ...env },
    maxBuffer: 2 ** 26,
  })
  const { value, warnings } = await simulate({ ...quiet, strict }, async ({ start }) => {
    const reported = new Promise<string>((resolve) =>
      Object.assign(globalThis, { report: (result: unknown) => resolve(JSON.stringify(result)) }),
    )
    await start('program', entry, { env, cwd, ready: () => true })
    return await reported
  }).finally(() => Reflect.deleteProperty(globalThis, 'report'))
  return { inNode: JSON.parse(stdout), simulated: JSON.parse(value), warnings }
}
