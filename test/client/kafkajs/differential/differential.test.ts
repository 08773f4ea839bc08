// @slow
import t from 'tap'
import { isLongRun } from '../../../support/long-run.ts'
import { adapter, original } from '../libraries.ts'
import { callersProgramOf, executeCallers } from './callers.ts'
import { execute } from './execution.ts'
import { executeProducer } from './producer-execution.ts'
import { producerProgramOf } from './producer-program.ts'
import { programOf, seeksPast } from './program.ts'

const seedsUpTo = (length: number): number[] => Array.from({ length }, (_, i) => i + 1)

/**
 * These cover errors of a codec, a forward seek, a fractional option, cleared offsets, missing awaits, a backward seek
 * before a crash or a rebalance, and an outage within a batch.
 */
const quickSeeds = [3, 5, 13, 47, 64, 197, 607, 794, 11_636]
const seeds = isLongRun ? seedsUpTo(400) : quickSeeds

t.test('whatever kafkajs processes, the adapter processes', { timeout: 900_000 }, async (t) => {
  let productive = 0
  for (const seed of seeds) {
    const program = await programOf(seed)
    const expected = await execute(original, program, seed)
    const processed = await execute(adapter, program, seed)
    const missing = [...expected].filter((message) => !processed.has(message) && !seeksPast(program, message))
    t.strictSame(missing, [], `seed ${seed}`, { program })
    if (expected.size > 0) productive++
  }
  t.ok(productive >= 0.75 * seeds.length, 'most programs process messages with kafkajs')
})

t.test('whatever kafkajs stores, the adapter stores', { timeout: 900_000 }, async (t) => {
  const seeds = seedsUpTo(isLongRun ? 400 : 8)
  const isAborted = (description: string): boolean => description.includes('abort')
  let productive = 0
  for (const seed of seeds) {
    const program = await producerProgramOf(seed)
    // In kafkajs, a send that is not awaited can end up in the next transaction.
    const expected = (await executeProducer(original, program, seed)).stored.filter((one) => !isAborted(one))
    const { stored, errors } = await executeProducer(adapter, program, seed)
    const found = {
      errors,
      missing: expected.filter((one) => !stored.includes(one)),
      aborted: stored.filter(isAborted),
      duplicates: program.idempotent ? stored.length - new Set(stored).size : 0,
    }
    t.strictSame(found, { errors: [], missing: [], aborted: [], duplicates: 0 }, `seed ${seed}`, { program })
    if (expected.length > 0) productive++
  }
  t.ok(productive >= 0.5 * seeds.length, 'most programs store messages with kafkajs')
})

t.test(
  'with concurrent callers, the adapter stores what kafkajs does, and keeps up',
  { timeout: 900_000 },
  async (t) => {
    for (const seed of seedsUpTo(isLongRun ? 200 : 3)) {
      const program = await callersProgramOf(seed)
      const expected = await executeCallers(original, program, seed)
      const { stored, errors, slowestMs } = await executeCallers(adapter, program, seed)
      const found = {
        errors,
        missing: expected.stored.filter((one) => !stored.includes(one)),
        duplicates: stored.length - new Set(stored).size,
      }
      t.strictSame(found, { errors: [], missing: [], duplicates: 0 }, `seed ${seed}`, { program })
      t.ok(expected.stored.length > 0, 'kafkajs stores messages')
      const behind = (slowestMs - expected.slowestMs) / program.roundTripMs
      t.ok(behind <= 8, `seed ${seed}: the slowest call takes ${Math.round(behind)} round trips more`, {
        program,
      })
    }
  },
)
