// @needs debian kafka kafka-next
import { readFileSync } from 'node:fs'
import t from 'tap'
import { Writer } from '../../../src/base/writer.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { kafkaJars, nextKafkaJars } from '../../support/java.ts'
import { whole } from '../../support/whole.ts'
import { missing } from '../../wire/clients.ts'
import { formatGolden, fromJson, goldenDirectory, readGolden } from '../golden.ts'
import { record, servedSlots } from './recorder.ts'

const skip = kafkaJars.skip || nextKafkaJars.skip || missing('kafka')

t.test('the recorder reproduces every golden file from its values', { skip }, async (t) => {
  const values = readGolden().map(({ bytes: _, ...message }) => message)
  const recorded = record(values, servedSlots)
  for (const file of new Set(values.map(({ file }) => file)))
    t.equal(formatGolden(file, recorded), readFileSync(goldenDirectory + file, 'utf8'), file)
})

t.test('a new version gets samples, which lograft encodes as Kafka does', { skip }, async (t) => {
  const recorded = record([], [{ file: 'metadata.tsv', direction: 'response', version: 12 }])
  t.match(
    recorded,
    whole([
      { variant: 'filled', json: { clusterId: String, brokers: [{ rack: String }, { rack: String }] } },
      { variant: 'null', json: { clusterId: null } },
      { variant: 'default', json: null },
    ]),
  )
  for (const { json, bytes } of recorded) {
    if (json === null) continue
    const writer = new Writer()
    Metadata.encodeResponse(writer, fromJson(Metadata.responseShape, json) as never, 12)
    t.strictSame(writer.toBuffer(), bytes)
  }
})

t.test('a version that Kafka lacks is an error', { skip }, async (t) => {
  t.throws(
    () => record([], [{ file: 'metadata.tsv', direction: 'request', version: 99 }]),
    /has no MetadataRequest v99/,
  )
})
