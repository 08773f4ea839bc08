// @slow
/** What the package exports beside `Kafka`, compared with kafkajs. */

import { readdirSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import t from 'tap'
import { built } from '../../support/build.ts'
import fc from '../../support/fast-check.ts'
import { type Library, original, originalPath } from './libraries.ts'

const require = createRequire(import.meta.url)
const adapter: Library = require(built('kafkajs'))
const same = <T>(of: (library: Library) => T): [T, T] => [of(adapter), of(original)]

t.test('the same names, enumerations and error classes', async (t) => {
  t.strictSame(...same((library) => Object.keys(library).sort()))
  const ancestors = (type: object): string[] =>
    type === Error ? [] : [(type as Error).name, ...ancestors(Object.getPrototypeOf(type))]
  for (const name of Object.keys(original) as (keyof Library)[]) {
    if (name.startsWith('KafkaJS')) {
      const describe = (library: Library) => {
        const type = library[name] as new (...args: unknown[]) => Error
        const source = { message: 'text', type: 'TYPE', code: 1, retriable: false, partitions: [] }
        const error = new type(source, { topic: 't', retryCount: 1 })
        // kafkajs links one error to its issue tracker.
        return [ancestors(type), { ...error, name: error.name, helpUrl: null }]
      }
      t.strictSame(...same(describe), name)
    } else if (name !== 'Kafka') {
      const shape = (library: Library) =>
        Object.entries(library[name]).map(([key, value]) => [
          key,
          typeof value === 'number' ? value : typeof value,
        ])
      t.strictSame(...same(shape), name)
    }
  }
})

t.test('error codes have the names and the retriability that they have in kafkajs', async (t) => {
  const [ours, theirs] = [built('kafkajs'), originalPath].map((path) =>
    require(join(path, 'src/protocol/error')),
  )
  const fields = ({ type, code, retriable }: Record<string, unknown>) => ({ type, code, retriable })
  const codes = (theirs.errorCodes as { code: number }[]).map(({ code }) => code)
  t.strictSame(
    codes.map(ours.createErrorFromCode).map(fields as never),
    codes.map((code) => fields(theirs.createErrorFromCode(code))),
  )
})

t.test('every module below src has its counterpart in kafkajs', async (t) => {
  const files = readdirSync(join(built('kafkajs'), 'src'), { recursive: true }).map(String)
  for (const file of files.filter((name) => name.endsWith('.js'))) {
    const [ours, theirs] = [built('kafkajs'), originalPath].map((path) => require(join(path, 'src', file)))
    t.strictSame(
      [typeof ours, Object.keys(ours).filter((name) => !(name in theirs))],
      [typeof theirs, []],
      file,
    )
  }
})

t.test('a key has the same partition with each partitioner', async (t) => {
  const keys = await fc.sample(
    fc.oneof(
      fc.string({ unit: 'binary' }),
      fc.uint8Array({ maxLength: 40 }).map((bytes) => Buffer.from(bytes)),
    ),
    { numRuns: 2_000 },
  )
  const partitionMetadata = Array.from({ length: 997 }, (_, partitionId) => ({
    partitionId,
    partitionErrorCode: 0,
    leader: 1,
    replicas: [],
    isr: [],
  }))
  for (const name of ['DefaultPartitioner', 'LegacyPartitioner'] as const) {
    const partitions = (library: Library) => {
      const partitioner = library.Partitioners[name]()
      return keys
        .map((key) => partitioner({ topic: 't', partitionMetadata, message: { key, value: null } }))
        .join()
    }
    t.equal(...same(partitions), name)
  }
})

t.test('subscriptions and assignments have the same bytes', async (t) => {
  const bytes = ({ AssignerProtocol: { MemberMetadata, MemberAssignment } }: Library) => {
    const userData = Buffer.from('data')
    const metadata = MemberMetadata.encode({ version: 7, topics: ['a', 'b'], userData })
    const assignment = MemberAssignment.encode({ version: 7, assignment: { a: [2, 1], b: [] }, userData })
    return [
      metadata,
      assignment,
      MemberMetadata.decode(metadata),
      MemberAssignment.decode(assignment),
      MemberAssignment.decode(Buffer.alloc(0)),
    ]
  }
  t.strictSame(...same(bytes))
})
