// @needs python
// @release
/** Generated schemas and values, written by the Avro layer and read by fastavro, and the other way round. */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { inspect, isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { parseType } from '../../../src/formats/avro/avro-model.ts'
import { javaScriptNotation } from '../../../src/formats/avro/avro-notation.ts'
import { avroReader } from '../../../src/formats/avro/avro-reader.ts'
import { avroWriter } from '../../../src/formats/avro/avro-writer.ts'
import { parseAvro } from '../../../src/registry/avro/avro-schema.ts'
import { avroCodec } from '../../../src/registry/avro/avro-values.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { notInstalled, toolsDirectory } from '../../install/cache.ts'
import { Generator } from './generated.ts'

const { LOGRAFT_PYTHON: python = join(toolsDirectory, 'python/bin/python'), LOGRAFT_LONG_RUN: longRun } =
  process.env
const script = fileURLToPath(new URL('./fastavro_peer.py', import.meta.url))
const skip = spawnSync(python, ['-c', 'import fastavro']).status !== 0 && notInstalled('fastavro')
const notation = javaScriptNotation('values', 'auto')
/** fastavro follows the specification, also where the whole schema is `bytes`. */
const lengthPrefix = true

interface Result {
  readonly written: string
  readonly value: string
  readonly read: string
  readonly resolvedHere: string
  readonly resolvedThere: string
}

function caseOf(seed: number) {
  const generated = new Generator(new SeededRandom(seed)).type(4)
  const { schema, evolved } = generated
  const [type, later] = [parseType(schema), parseType(evolved)]
  const sample = generated.sample(2)
  const written = avroWriter(type, notation, lengthPrefix)(sample.js, 0)
  const resolved = avroWriter(
    later,
    notation,
    lengthPrefix,
  )(avroReader(later, type, notation, lengthPrefix)(written), 0)
  const sent = {
    schema,
    evolved,
    value: sample.python,
    written: written.toString('hex'),
    resolved: resolved.toString('hex'),
  }
  return { seed, type, js: sample.js, sent }
}

t.test('fastavro and the Avro layer agree on generated schemas and values', { skip }, async (t) => {
  const cases = Array.from({ length: longRun === undefined ? 1_000 : 10_000 }, (_, seed) => caseOf(seed))
  const input = JSON.stringify(cases.map(({ sent }) => sent))
  const { stdout, stderr } = spawnSync(python, [script], { input, encoding: 'utf8', maxBuffer: 2 ** 28 })
  t.equal(stderr, '')
  const results = JSON.parse(stdout) as Result[]
  const wrong = cases.flatMap(({ seed, type, js, sent }, index) => {
    const result = results[index] as Result
    const theirs = Buffer.from(result.written, 'hex')
    const codec = avroCodec(parseAvro(JSON.stringify(sent.schema)))
    const json = codec.decode(theirs)
    const checks = {
      bytes: [sent.written, result.written],
      'read by fastavro': [result.read, result.value],
      'read by the client': [avroReader(type, type, notation, lengthPrefix)(theirs), js],
      resolution: [result.resolvedThere, result.resolvedHere],
      JSON: [codec.decode(codec.encode(json)), json],
    }
    const failed = Object.entries(checks).filter(
      ([, [found, expected]]) => !isDeepStrictEqual(found, expected),
    )
    return failed.map(
      ([what, pair]) => `seed ${seed}, ${what}: ${inspect(pair)} with ${JSON.stringify(sent.schema)}`,
    )
  })
  t.strictSame(wrong.slice(0, 3), [], `${wrong.length} differences`)
})
