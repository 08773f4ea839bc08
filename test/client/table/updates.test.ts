// @slow runs simulations
import t from 'tap'
import { json } from '../../../client/client.ts'
import { TableSeries } from '../../../client/table/table-series.ts'
import { whole } from '../../support/whole.ts'
import { failure } from '../failure.ts'
import { openStock, simulatedTests, takeOne, topic } from './fixture.ts'
import { plant } from './plant.ts'

const test = simulatedTests(t)
const outcomesOf = async (calls: Promise<unknown>[]) =>
  (await Promise.allSettled(calls)).map((one) =>
    one.status === 'fulfilled' ? one.value : (one.reason.code ?? one.reason.message),
  )

test('concurrent updates are decided in order, and share one append', async (t, { client, cluster }) => {
  const stock = await openStock(client, { partitions: 3 })
  const appends = cluster.faults.delayRequests({ api: 'ConditionalProduce', ms: 1 })
  const decides = [takeOne, () => [1, 1], takeOne, () => [], takeOne, takeOne]
  t.strictSame(await outcomesOf(decides.map((decide) => stock.update('lamp', decide))), [
    'sold out',
    2,
    1,
    1,
    0,
    'sold out',
  ])
  t.equal(appends.fired, 1)
  const changes: unknown[] = []
  stock.watch(() => Promise.reject(new Error('a faulty listener')))
  const unwatch = stock.watch((...change) => changes.push(change))
  await stock.update('lamp', () => [1, -1])
  unwatch()
  await client.producer().send({ topic, key: 'lamp', value: '5' })
  await stock.refresh()
  t.strictSame([[...stock], stock.size, stock.has('desk'), stock.get('desk')], [[['lamp', 5]], 1, false, 0])
  t.strictSame(changes, [['lamp', 0]])
})

test('an instance that lags decides nothing on its stale state', async (t, { client, connect, cluster }) => {
  const [near, far] = await Promise.all([openStock(client), openStock(connect('far'))])
  cluster.faults.delayResponses({ api: 'Fetch', clientId: 'far', ms: 1_000 })
  await near.update('desk', () => [1])
  await far.refresh()
  await near.update('lamp', () => [1])
  t.equal(far.get('lamp'), 0)
  t.equal(await far.update('lamp', takeOne), 0)
  await near.update('lamp', () => [7])
  t.equal(await far.update('lamp', () => []), 7)
})

test(
  'a leader without a majority confirms no refusal, and the table grows stale',
  async (t, { client, cluster, until }) => {
    const stock = await openStock(client, { replicationFactor: 3 })
    const leader = await cluster.leader(topic)
    const others = cluster.brokers.filter((broker) => broker !== leader)
    await Promise.all(others.map((broker) => broker.kill()))
    t.match(await failure(stock.update('lamp', takeOne, { timeoutMs: 8_000 })), {
      name: 'NotWritten',
      code: 'REQUEST_TIMED_OUT',
      mayHaveSucceeded: false,
    })
    await t.rejects(stock.refresh({ timeoutMs: 100 }), { code: 'REQUEST_TIMED_OUT' })
    t.ok(stock.staleMs > 8_000)
    await Promise.all(others.map((broker) => broker.restart()))
    await until(() => stock.staleMs < 3_000)
  },
  { nodes: 3 },
)

test('updates wait for an open transaction, and only committed records count', async (t, {
  client,
  sleep,
}) => {
  const stock = await openStock(client)
  const producer = client.producer({ transactionalId: 'import' })
  for (const [end, expected] of [
    ['abort', 'sold out'],
    ['commit', 4],
  ] as const) {
    const transaction = producer.transaction()
    await transaction.send({ topic, key: 'lamp', value: '5' })
    await stock.refresh()
    t.equal((await openStock(client)).get('lamp'), 0)
    const outcomes = outcomesOf([stock.update('lamp', takeOne)])
    await sleep(500)
    await transaction[end]()
    t.strictSame(await outcomes, [expected])
  }
})

test('an update that times out behind an open transaction reports no conflict', async (t, { client }) => {
  const stock = await openStock(client)
  const transaction = client.producer({ transactionalId: 'import' }).transaction()
  await transaction.send({ topic, key: 'desk', value: '5' })
  for (const timeoutMs of [300, 5000]) {
    const error = await failure(stock.update('lamp', () => [1], { timeoutMs }))
    t.notMatch(error.message, /conflict/)
    t.match(error, { code: 'REQUEST_TIMED_OUT', advice: /^check .* no transaction stays open/ })
  }
  await transaction.abort()
})

test('identical events count once each, whichever request or response is lost', async (t, {
  client,
  connect,
  cluster,
}) => {
  const tables = [await openStock(client), await openStock(connect('other'))]
  for (const kind of ['dropResponses', 'disconnect'] as const) {
    const fault = cluster.faults[kind]({ api: 'ConditionalProduce', times: 1 })
    const counts = await Promise.all(tables.map((table) => table.update(kind, () => [1])))
    t.strictSame([counts.sort((a, b) => a - b), fault.fired], [[1, 2], 1])
  }
})

test('a distant instance gets its turn beside busy ones', async (t, { connect, cluster }) => {
  const far = await openStock(connect('far'))
  cluster.faults.delayResponses({ clientId: 'far', ms: 30 })
  let isDone = false
  const busy = ['a', 'b'].map(async (name) => {
    const near = await openStock(connect(name))
    while (!isDone) await near.update(name, () => [1])
  })
  for (let i = 0; i < 5; i++) await far.update('far', () => [1], { timeoutMs: 1_000 })
  isDone = true
  await Promise.all(busy)
  t.ok(Math.min(far.get('a'), far.get('b')) >= 5, JSON.stringify([...far]))
})

test('mutations reach no shared state, and events are folded as they decode', async (t, { client }) => {
  const shared: unknown[] = []
  const evolve = (list: unknown[], event: unknown) =>
    event === 'delete' ? null : Object.assign(list, { [list.length]: event })
  const lists = await client.table(topic, { initial: () => shared, evolve })
  const result = await lists.update('a', (list) => [list.push('junk'), new Date(0)])
  for (const list of [result, lists.get('a'), lists.get('b')]) list.push('junk')
  t.strictSame([lists.get('a'), lists.get('b')], [[1, '1970-01-01T00:00:00.000Z'], []])
  await lists.update('a', () => ['delete'])
  t.equal(lists.size, 0)
})

test('a bad update fails alone, and writes nothing', async (t, { client, cluster }) => {
  const results = new Map<unknown, unknown>([
    ['class', new URL('a:b')],
    ['forgotten', undefined],
    ['async', Promise.resolve(1)],
  ])
  const evolve = (count: number, event: unknown) =>
    results.has(event) ? (results.get(event) as number) : count + 1
  const table = await client.table(topic, {
    initial: () => 0,
    evolve,
    configs: { 'max.message.bytes': 2_000 },
  })
  const bad: [() => unknown, string][] = [
    [() => ['x'.repeat(3_000)], 'MESSAGE_TOO_LARGE'],
    [() => ['x'.repeat(2_000_000)], 'MESSAGE_TOO_LARGE'],
    [() => [1, new Set([2])], 'SERDE_FAILED'],
    [() => Promise.reject(new Error('async')), 'INVALID_ARGUMENT'],
    [() => 1, 'INVALID_ARGUMENT'],
    ...[...results.keys()].map((event): [() => unknown, string] => [() => [1, event], 'INVALID_ARGUMENT']),
  ]
  const calls = bad.flatMap(([decide]) => [table.update('a', () => [1]), table.update('a', decide as never)])
  t.strictSame(
    await outcomesOf(calls),
    bad.flatMap(([, code], i) => [i + 1, code]),
  )
  for (const key of [1, null, '\ud800'])
    await t.rejects(
      table.update(key as never, () => [1]),
      { code: 'INVALID_ARGUMENT' },
    )
  t.equal((await cluster.records(topic)).length, bad.length)
  for (const options of [
    { evolve: undefined },
    { snapshot: { evry: 1 } },
    { snapshot: { every: 0 } },
    { codec: {} },
  ])
    await t.rejects(openStock(client, options as never), { code: 'INVALID_ARGUMENT' })
})

test('an interrupted update says whether it may have been written', async (t, { client, cluster }) => {
  const stock = await openStock(client, { pendingMax: 2 })
  const held = cluster.faults.delayRequests({ api: 'ConditionalProduce', ms: Infinity })
  const sent = failure(stock.update('lamp', () => [1]))
  await held.whenFired()
  t.match(await failure(stock.update('lamp', () => [1], { signal: AbortSignal.abort() })), {
    code: 'ABORTED',
    mayHaveSucceeded: false,
  })
  const queued = failure(stock.update('lamp', () => [1]))
  await t.rejects(
    stock.update('lamp', () => [1]),
    { code: 'BUFFER_EXHAUSTED' },
  )
  await stock.close({ timeoutMs: 100 })
  t.strictSame(
    [(await sent).mayHaveSucceeded, (await queued).mayHaveSucceeded, await stock.closed],
    [true, false, null],
  )
  t.throws(() => stock.get('lamp'), { code: 'CLIENT_CLOSED' })
})

test('closing the client completes the writes in the order of their calls', async (t, {
  client,
  connect,
}) => {
  const prices = await client.table<number>('prices')
  const double = (price = 0) => price * 2
  const writes = [
    prices.put('tea', 3),
    prices.update('tea', double),
    prices.put('cake', 1),
    prices.update('cake', () => null),
    prices.update('tea', () => undefined),
  ]
  const opening = failure(openStock(client))
  await client.close()
  t.strictSame(await outcomesOf(writes), [undefined, 6, undefined, undefined, 6])
  t.match(await opening, { code: 'CLIENT_CLOSED' })
  t.strictSame([...(await connect().table('prices'))], [['tea', 6]])
})

test('only the same key conflicts, also when the response to an append behind other keys is lost', async (t, {
  client,
  connect,
  cluster,
}) => {
  const [near, far] = [await openStock(client), await openStock(connect('far'))]
  cluster.faults.delayResponses({ api: 'Fetch', clientId: 'far', ms: 500 })
  await near.update('warm-up', () => [1])
  await far.refresh()
  const decisionsAfter = async (write: Promise<unknown>): Promise<number> => {
    let decisions = 0
    await write
    await far.update('lamp', () => [Math.sign(++decisions)])
    return decisions
  }
  t.equal(await decisionsAfter(near.update('desk', () => [1])), 1)
  t.equal(await decisionsAfter(near.update('lamp', () => [10])), 2)
  const produced = client.producer().send({ topic, key: 'lamp', value: '100' })
  t.equal(await decisionsAfter(produced.then(() => near.update('desk', () => [1]))), 2)
  cluster.faults.dropResponses({ api: 'ConditionalProduce', clientId: 'far', times: 1 })
  t.equal(await decisionsAfter(near.update('desk', () => [1])), 1)
  t.equal(far.get('lamp'), 114)
})

test('a decision conflicts with every key that it reads', async (t, { client, connect }) => {
  const tables = [await openStock(client), await openStock(connect())]
  await Promise.all(tables.map((table, i) => table.update(`seat ${i}`, () => (table.size === 0 ? [1] : []))))
  await Promise.all(tables.map((table, i) => table.update(`${i}`, () => (table.has(`${1 - i}`) ? [] : [1]))))
  t.equal((await openStock(client)).size, 2)
})

test('an index that a listener keeps is guarded against updates and producers', async (t, {
  client,
  connect,
}) => {
  const claims = await Promise.all(
    [client, connect()].map(async (one) => {
      const users = await one.table<string>('users', { isolateKeys: true })
      const taken = new Set<unknown>()
      users.watch((_, address) => taken.add(address))
      return (user: string, address: string) =>
        users.update(user, () => (taken.has(address) ? undefined : address))
    }),
  )
  for (const address of ['a', 'b', 'c']) {
    const given = await Promise.all(claims.map((claim, i) => claim(`${address}${i}`, address)))
    t.strictSame(given.filter(Boolean), [address])
    await client.producer().send({ topic: 'users', key: address, value: `"other ${address}"` })
    t.equal(await claims[1]?.('late', `other ${address}`), undefined)
  }
  const ofOneInstance = await Promise.all(['ada', 'bob', 'cyd'].map((user) => claims[0]?.(user, 'd')))
  t.strictSame(ofOneInstance, ['d', undefined, undefined])
})

for (const [kind, key] of [
  ['string', undefined],
  ['JSON', json<string>()],
] as const)
  test(`an update that reads another partition fails, with ${kind} keys`, async (t, { client, cluster }) => {
    const partitionOf = (bytes: Buffer) => Number(bytes.includes('far'))
    const users = await client
      .typed({ users: { ...(key && { key }), value: json<number>() } })
      .table('users', { partitions: 2, partitionOf })
    await Promise.all([users.put('far', 1), users.put('near', 2)])
    const swallow = () => t.throws(() => users.get('far'))
    for (const read of [
      () => users.get('far'),
      () => users.has('far and new'),
      () => users.size,
      () => [...users],
      swallow,
    ])
      await t.rejects(
        users.update('ada', () => (read() ? 1 : 2)),
        { code: 'INVALID_ARGUMENT', message: /only the keys of its own partition/ },
      )
    t.equal((await cluster.records('users')).length, 2)
    t.equal(
      await users.update('ada', () => (users.get('near') ?? 0) + (users.get('new') ?? users.get('ada') ?? 5)),
      7,
    )
    t.equal(users.size, 3)
  })

test('an update that would overlook a failed key fails', async (t, { client }) => {
  const stock = await openStock(client, { isolateKeys: true })
  await client.producer().send({ topic, key: 'desk', value: '{' })
  for (const read of [() => stock.size, () => [...stock].length])
    await t.rejects(
      stock.update('lamp', () => [read()]),
      { code: 'KEY_FAILED' },
    )
})

test('reads within an update see the earlier updates of its round', async (t, { client }) => {
  const prices = await client.table<number>('prices')
  await Promise.all([prices.put('cake', 1), prices.put('tea', 2)])
  let seen: unknown
  const look = () => {
    seen = [prices.has('cake'), prices.get('milk'), prices.size, Object.fromEntries(prices)]
    return undefined
  }
  const create = () => prices.update('milk', () => (prices.has('milk') ? undefined : prices.size))
  await Promise.all([
    prices.update('cake', () => null),
    prices.update('tea', () => 3),
    create(),
    create(),
    prices.update('other', look),
  ])
  t.strictSame(seen, [false, 1, 2, { tea: 3, milk: 1 }])
})

test('a refusal that rests on an update which is never written is decided again', async (t, { client }) => {
  const stock = await openStock(client, { configs: { 'max.message.bytes': 1_000 } })
  const tooLarge = stock.update('lamp', () => Array.from({ length: 500 }, () => 1))
  const unlessLamp = stock.update('desk', () => (stock.has('lamp') ? [] : [1]))
  t.strictSame(await outcomesOf([tooLarge, unlessLamp]), ['MESSAGE_TOO_LARGE', 1])
})

test('neither a new key nor a conflict needs a further request', async (t, { client, connect, cluster }) => {
  const tables = [await openStock(client), await openStock(connect())]
  for (const api of ['Metadata', 'ListOffsets'] as const) cluster.faults.delayResponses({ api, ms: 5000 })
  const counts = await Promise.all(tables.map((table) => table.update('lamp', () => [1], { timeoutMs: 900 })))
  t.strictSame(new Set(counts), new Set([1, 2]))
})

test('an update is one request, and fetches do not grow with the updates', async (t, { client, cluster }) => {
  const stock = await openStock(client)
  const changes: unknown[] = []
  stock.watch((_, count) => changes.push(count))
  const count = (api: 'ConditionalProduce' | 'Fetch' | 'Metadata' | 'ListOffsets') =>
    cluster.faults.delayRequests({ api, ms: 0 })
  const [appends, others] = [
    count('ConditionalProduce'),
    [count('Fetch'), count('Metadata'), count('ListOffsets')],
  ]
  const counts = Array.from({ length: 100 }, (_, i) => i + 1)
  for (const _ of counts) await stock.update('lamp', () => [1])
  const otherRequests = others.reduce((sum, { fired }) => sum + fired, 0)
  t.equal(appends.fired, 100)
  t.ok(otherRequests < 40, `${otherRequests} other requests`)
  t.strictSame(changes, counts)
})

test('an update needs no Fetch to apply the records before it, in order and once', async (t, {
  client,
  connect,
  cluster,
}) => {
  const options = { snapshot: { every: 1 } }
  const [near, far] = [await openStock(client), await openStock(connect('far'), options)]
  cluster.faults.delayResponses({ api: 'Fetch', clientId: 'far', ms: 2000 })
  for (let count = 1; count <= 3; count++) {
    await near.update('desk', () => [1])
    await far.update('lamp', () => [1], { timeoutMs: 200 })
    t.strictSame([far.get('desk'), far.get('lamp')], [count, count])
  }
  await near.update('desk', () => [1])
  await far.refresh()
  t.strictSame([far.get('desk'), far.get('lamp')], [4, 3])
  await far.close()
  t.match(await client.snapshots.list(topic), whole([{ offset: 6 }, { offset: 7 }]))
  t.strictSame([...(await openStock(client, options))], [...near])
})

test('steady updates of one partition do not keep the others from being read', async (t, { client }) => {
  const stock = await openStock(client, { partitions: 2, partitionOf: (key) => Number(String(key)) })
  const update = async (times: number) => {
    for (let i = 0; i < times; i++) await stock.update('0', () => [1])
  }
  await update(5)
  await Promise.all([update(50), client.producer().send({ topic, partition: 1, key: '1', value: '7' })])
  t.equal(stock.get('1'), 7)
})

test('partitions load in parallel', async (t, { client, connect }) => {
  const options = {
    partitions: 12,
    partitionOf: (key: Buffer) => Number(String(key)),
    snapshot: { every: 1 },
  }
  const writer = await openStock(client, options)
  await Promise.all(Array.from({ length: 12 }, (_, key) => writer.update(`${key}`, () => [1])))
  await writer.close()
  t.equal((await client.snapshots.list(topic)).length, 12)
  // No partition gets its snapshot before all have asked for theirs, so a load of one after another would never end.
  const waiting: (() => void)[] = []
  plant(t, TableSeries.prototype, 'headerOf', async (headerOf, snapshot) => {
    await new Promise<void>((resolve) => {
      if (waiting.push(resolve) >= 12) for (const release of waiting) release()
    })
    return await headerOf(snapshot)
  })
  t.equal((await openStock(connect(), options)).size, 12)
})

test('a client with a consumer quota gets its records by Fetch, which is charged', async (t, {
  client,
  connect,
  cluster,
}) => {
  await client.admin().alterClientQuotas({ clientId: 'limited' }, { consumer_byte_rate: 1e6 })
  const stock = await openStock(connect('limited'))
  const fetches = cluster.faults.delayRequests({ api: 'Fetch', ms: 0 })
  for (let i = 0; i < 20; i++) await stock.update('lamp', () => [1])
  t.ok(fetches.fired >= 19, `${fetches.fired} fetches`)
})
