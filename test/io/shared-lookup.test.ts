import type { LookupFunction } from 'node:net'
import t from 'tap'
import { sharedLookup } from '../../src/io/shared-lookup.ts'

function fixture() {
  const started: { host: string; finish: Parameters<LookupFunction>[2] }[] = []
  const results: unknown[] = []
  const lookup = sharedLookup((host, _, finish) => void started.push({ host, finish }))
  const ask = (host: string, options = {}) =>
    lookup(host, options, (error, address) => void results.push(error?.message ?? address))
  return { started, results, ask }
}

t.test('attempts share the lookup in flight for their host and options', async (t) => {
  const { started, results, ask } = fixture()
  for (const host of ['a.test', 'a.test', 'b.test']) ask(host)
  ask('a.test', { all: true })
  t.strictSame(
    started.map(({ host }) => host),
    ['a.test', 'b.test', 'a.test'],
  )
  started[0]?.finish(null, '192.0.2.1', 4)
  t.strictSame(results, ['192.0.2.1', '192.0.2.1'])
})

t.test('neither an address nor a failure is cached', async (t) => {
  const { started, results, ask } = fixture()
  for (const [error, address] of [
    [new Error('unknown'), ''],
    [null, '192.0.2.1'],
    [null, '192.0.2.2'],
  ] as const) {
    ask('a.test')
    started.shift()?.finish(error, address, 4)
  }
  t.strictSame(results, ['unknown', '192.0.2.1', '192.0.2.2'])
})

t.test('a lookup that hangs holds a bounded number of attempts', async (t) => {
  const { started, results, ask } = fixture()
  for (let attempt = 0; attempt < 1000; attempt++) ask('a.test')
  started[0]?.finish(null, '192.0.2.1', 4)
  t.strictSame([started.length, results.length], [1, 256])
})
