/** Clients that use librdkafka, in the version of confluent-kafka that test/install/requirements.txt pins. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { notInstalled, toolsDirectory } from '../test/install/cache.ts'
import { LineProgram } from './line-program.ts'

const python = join(toolsDirectory, 'python/bin/python')

export const librdkafkaSkip = !existsSync(python) && notInstalled('confluent-kafka for Python')

/** @param script a path below bench @throws when the library is not installed */
export function startLibrdkafka(script: string, args: readonly string[]): LineProgram {
  if (librdkafkaSkip !== false) throw new Error(librdkafkaSkip)
  return new LineProgram(python, ['-u', fileURLToPath(new URL(`./${script}`, import.meta.url)), ...args])
}
