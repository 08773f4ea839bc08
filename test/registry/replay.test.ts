/** The store on a log that the test controls. */
import t from 'tap'
import type { RawRecord, RegistryHost } from '../../src/registry/host.ts'
import { type RegistryRecord, schemaRecord } from '../../src/registry/records.ts'
import type { SchemasLog } from '../../src/registry/schemas-log.ts'
import { SchemaStore } from '../../src/registry/store.ts'
import { VirtualClock } from '../../src/testkit/world/virtual-clock.ts'

const recordOf = (subject: string, id: number): RegistryRecord =>
  schemaRecord(subject, 1, { id, schema: '"int"' })
const bytesOf = (json: unknown): Buffer => Buffer.from(JSON.stringify(json))

function storeOf(...subjects: string[]) {
  const records = subjects
    .map((subject, at) => recordOf(subject, at + 1))
    .map(({ key, value }) => ({ key: bytesOf(key), value: bytesOf(value) }))
  const [events, appliedAtYields]: [string[], number[]] = [[], []]
  async function* read(from: number): AsyncGenerator<RawRecord> {
    yield* records.map((record, offset) => ({ ...record, offset, timestamp: 0 })).slice(from)
  }
  const host = {
    ...{
      clock: new VirtualClock(),
      topicId: 'first',
      readLocal: read,
      close: () => {},
    },
    loopBudget: { yieldIfSpent: async (): Promise<void> => void appliedAtYields.push(store.state.lastId()) },
    inTurn: (write) => write(),
  } satisfies RegistryHost
  const append = async (end: number, added: typeof records) =>
    end === records.length && records.push(...added) > 0
  const log = {
    read,
    append,
    create: async () => {},
    end: async () => records.length,
  } as unknown as SchemasLog
  const store = new SchemaStore({ host, log, onEvent: ({ event }) => void events.push(event) })
  const add = (subject: string) =>
    store.write((state) => ({ records: [recordOf(subject, state.lastId() + 1)], reply: null }))
  return { store, host, records, events, appliedAtYields, add }
}

t.test('a replay offers to yield to the event loop after each record', async (t) => {
  const { store, appliedAtYields } = storeOf('a', 'b', 'c')
  await store.read()
  t.strictSame(appliedAtYields, [1, 2, 3])
})

t.test('the store starts over when its topic has been replaced', async (t) => {
  const { store, host, records, events, add } = storeOf('a', 'b')
  await store.read()
  Object.assign(host, { topicId: 'second' })
  records.length = 0
  await add('c')
  t.strictSame([store.state.subjects(true), events], [['c'], ['registry.reloaded']])
})

t.test('the store starts over when its topic has lost records', async (t) => {
  const { store, records, events, add } = storeOf('a', 'b')
  await store.read()
  records.pop()
  await add('c')
  t.strictSame([store.state.subjects(true), events], [['a', 'c'], ['registry.reloaded']])
})
