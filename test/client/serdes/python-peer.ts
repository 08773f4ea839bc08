/**
 * Runs cases through confluent-kafka's serializers for Python, unmodified. LOGRAFT_PYTHON names a different interpreter
 * that has them.
 */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseWithBigints, stringifyWithBigints } from '../../../src/formats/json-numbers.ts'
import { notInstalled, toolsDirectory } from '../../install/cache.ts'
import { run } from '../../wire/clients.ts'

const { LOGRAFT_PYTHON: python = join(toolsDirectory, 'python/bin/python') } = process.env
const isInstalled = spawnSync(python, ['-c', 'import confluent_kafka']).status === 0

/** The `skip` option of a test that calls `askPython`. */
export const skipWithoutPython = !isInstalled && notInstalled("Confluent's serializers")

/**
 * Passes the cases to one process, and returns a result for each. Both travel as JSON, with bigints for large integers.
 * @param script a file in this directory that calls `serve` of python_peer.py
 * @param url the address of the schema registry
 * @throws Error with Python's traceback and the case, when a case raises an exception
 */
export async function askPython<Result>(
  script: string,
  url: string,
  cases: readonly unknown[],
): Promise<Result[]> {
  const path = fileURLToPath(new URL(`./${script}`, import.meta.url))
  // -B keeps __pycache__ out of the checkout.
  const { stdout } = await run(python, ['-B', path, url], {
    input: stringifyWithBigints(cases),
    timeoutMs: 300_000,
  })
  return parseWithBigints(stdout.toString()) as Result[]
}
