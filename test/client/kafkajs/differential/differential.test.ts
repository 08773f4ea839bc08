import t from 'tap'
import { isLongRun } from '../../../support/long-run.ts'
import { adapter, original } from '../libraries.ts'
import { execute } from './execution.ts'
import { programOf } from './program.ts'

/** Errors of a codec, a fractional option, cleared offsets, no await, a seek before a crash, and an outage within a batch. */
const quickSeeds = [3, 13, 47, 64, 197, 11_636]
const seeds = isLongRun ? Array.from({ length: 400 }, (_, i) => i + 1) : quickSeeds

t.test('whatever kafkajs processes, the adapter processes', { timeout: 900_000 }, async (t) => {
  let productive = 0
  for (const seed of seeds) {
    const program = programOf(seed)
    const expected = await execute(original, program, seed)
    const processed = await execute(adapter, program, seed)
    const missing = [...expected].filter((message) => !processed.has(message))
    t.strictSame(missing, [], `seed ${seed}`, { program })
    if (expected.size > 0) productive++
  }
  t.ok(productive >= 0.75 * seeds.length, 'most programs process messages with kafkajs')
})
