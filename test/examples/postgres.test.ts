// @needs recipes
// @slow starts PGlite, which takes some seconds
// @release
/** The recipe examples/outbox/postgres.mjs. */
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import t from 'tap'
import type * as Testing from '../../src/testkit/simulate/testing.ts'
import { whole } from '../support/whole.ts'
import { copyExample, importExample, type Recipe, skip } from './outbox-project.ts'

interface Session {
  query(sql: string, values?: unknown[]): Promise<{ rows: Record<string, unknown>[] }>
}
interface Pool extends Session {
  connect(): Promise<Session & { release(destroy?: boolean): void }>
  end(): Promise<void>
}

const copy = copyExample(t)
const require = createRequire(join(copy, 'main.mjs'))
const { Pool } = (skip ? {} : require('pg')) as { Pool: new (options: object) => Pool }
// The recipe takes its signal from the bundle.
const { simulate } = require('lograft/testing') as typeof Testing
const { createDatabase, Connection } = skip
  ? ({} as Recipe)
  : await importExample<Recipe>(copy, 'postgres.mjs')

const quiet = { nodes: 1, faults: [], http: false, timeLimit: '1m', summary: false } as const
const schema = 'CREATE TABLE entries (id serial PRIMARY KEY, owner text)'

async function insertTwo(pool: Pool, owner: string): Promise<void> {
  const client = await pool.connect()
  await client.query('BEGIN')
  for (let n = 0; n < 2; n++) await client.query('INSERT INTO entries (owner) VALUES ($1)', [owner])
  await client.query('COMMIT')
  client.release()
}

const countOf = async (session: Session, owner: string): Promise<number> =>
  (await session.query('SELECT FROM entries WHERE owner = $1', [owner])).rows.length

t.test(
  'a crash at any moment keeps all of a transaction or nothing, and spares other instances',
  { skip },
  async (t) => {
    const { value } = await simulate(quiet, async ({ start, sleep }) => {
      const database = await createDatabase(schema)
      const victim = await start('victim', () => new Pool(database))
      const other = await start('other', () => new Pool(database))
      const outcomes = new Set<string>()
      for (let ms = 1; ms <= 100; ms++) {
        const work = Promise.allSettled([
          victim.call((pool) => insertTwo(pool, `victim ${ms}`)),
          other.call((pool) => sleep(1 + (ms % 12)).then(() => insertTwo(pool, `other ${ms}`))),
        ])
        await sleep(ms)
        await victim.restart()
        const [{ status }] = await work
        const count = (owner: string) => victim.call((pool) => countOf(pool, `${owner} ${ms}`))
        outcomes.add(`${status} with ${await count('victim')} rows, beside ${await count('other')}`)
      }
      return [...outcomes].sort()
    })
    t.strictSame(value, [
      'fulfilled with 2 rows, beside 2',
      'rejected with 0 rows, beside 2',
      'rejected with 2 rows, beside 2',
    ])
  },
)

t.test(
  'nobody sees an open or failed transaction, and a closed connection rolls it back',
  { skip },
  async (t) => {
    const { value } = await simulate(quiet, async ({ sleep }) => {
      const pool = new Pool(await createDatabase(schema))
      const client = await pool.connect()
      await client.query("BEGIN; INSERT INTO entries VALUES (1, 'ada')")
      const count = countOf(pool, 'ada')
      await sleep('1s')
      const error = await client
        .query('INSERT INTO entries VALUES ($1)', [1])
        .catch((error: unknown) => error)
      await sleep('1s')
      client.release(true)
      const result = { error, count: await count }
      await pool.end()
      return result
    })
    t.match(value, { error: { code: '23505' }, count: 0 })
  },
)

t.test(
  'each run starts clean and replays, although the last has ended inside a transaction',
  { skip },
  async (t) => {
    const scenario: Testing.Scenario = async ({ start }) => {
      const database = await createDatabase(schema)
      const shop = await start('shop', () => new Pool(database).connect())
      return await shop.call(async (client) => {
        await client.query('CREATE SCHEMA "Audit"; CREATE TEMP TABLE scratch ()')
        const { rows } = await client.query(
          'INSERT INTO entries DEFAULT VALUES RETURNING id, now(), random(), gen_random_uuid()',
        )
        await client.query('SET search_path = "Audit"')
        await client.query('BEGIN')
        return rows
      })
    }
    const first = await simulate({ ...quiet, seeds: 2 }, scenario)
    t.match(first, whole([{ value: [{ id: 1 }] }, { value: [{ id: 1 }] }]))
    t.strictSame(await simulate({ ...quiet, seeds: 2 }, scenario), first)
  },
)

/** Runs a query in a new simulation. */
async function rowsOf(sql: string, options = {}): Promise<unknown> {
  const { value } = await simulate(quiet, async () =>
    new Pool({ ...(await createDatabase()), ...options }).query(sql),
  )
  return value.rows
}

t.test(
  'a pool with a connection string reaches the database, and a crash rolls it back',
  { skip },
  async (t) => {
    const { value } = await simulate(quiet, async ({ start }) => {
      const observer = new Pool(await createDatabase(schema))
      const outcomes = []
      for (const [name, connectionString] of Object.entries({
        plain: 'postgres://shop:secret@localhost/shop',
        secure: 'postgresql://shop:secret@db.example.com:5432/shop?sslmode=verify-full',
      })) {
        const shop = await start(name, () => new Pool({ connectionString }))
        await shop.call(async (pool) => {
          // It is larger than the network's window, so it arrives in parts.
          await pool.query('INSERT INTO entries (owner) VALUES (left($1, $2))', [
            name.padEnd(3e6),
            name.length,
          ])
          const client = await pool.connect()
          await client.query(`BEGIN; INSERT INTO entries (owner) VALUES ('${name}')`)
        })
        shop.crash()
        outcomes.push(await countOf(observer, name))
      }
      const refused = new Pool({
        connectionString: 'postgres://shop@db/shop?options=-c%20search_path%3Dshop',
      })
      return [...outcomes, await refused.query('SELECT').catch(String)]
    })
    t.match(value, whole([1, 1, /cannot apply options/]))
  },
)

t.test('code that connects after its run has ended does not block later runs', { skip }, async (t) => {
  await new Promise((resolve) => new Connection(AbortSignal.abort()).write('S\0\0\0\x04', resolve))
  t.same(await rowsOf('SELECT 1 AS n'), [{ n: 1 }])
})

t.test('a schema that fails inside a transaction does not fail later runs', { skip }, async (t) => {
  await t.rejects(
    simulate(quiet, () => createDatabase('BEGIN; SELECT 1 / 0; COMMIT')),
    /division by zero/,
  )
  t.same(await rowsOf('SELECT 1 AS n'), [{ n: 1 }])
})

t.test('sleeping in the database is refused', { skip }, async (t) => {
  for (const call of ['pg_sleep(0.05)', "pg_sleep_for('1s')", "pg_catalog.pg_sleep_until('tomorrow')"])
    await t.rejects(rowsOf(`SELECT ${call}`), /pg_sleep\w* cannot be simulated/)
})

t.test('startup options that would change results are refused', { skip }, async (t) => {
  const refused = {
    options: '-c search_path=shop',
    idle_in_transaction_session_timeout: 50,
    replication: 'database',
  }
  for (const [name, value] of Object.entries(refused))
    await t.rejects(rowsOf('SELECT', { [name]: value }), new RegExp(`cannot apply ${name}: '${value}'`))
  t.same(await rowsOf('SELECT 1 AS n', { application_name: 'options', statement_timeout: 50 }), [{ n: 1 }])
})

/**
 * Creates databases, and inserts one row through a connection to each of `addresses`. Returns the row count seen
 * through each address, followed by the row count of each created database.
 * @param calls the options for `createDatabase`, one object for each database to create
 */
async function rowCountsAt(addresses: readonly string[], calls: readonly object[] = [{}]): Promise<number[]> {
  const scenario = async (): Promise<number[]> => {
    const created = []
    for (const options of calls) created.push(new Pool(await createDatabase(schema, options)))
    const pools = addresses.map((address) => new Pool({ connectionString: `postgres://${address}` }))
    for (const pool of pools) await pool.query("INSERT INTO entries (owner) VALUES ('')")
    return await Promise.all([...pools, ...created].map((pool) => countOf(pool, '')))
  }
  const first = await simulate(quiet, scenario)
  assert.deepEqual(await simulate(quiet, scenario), first)
  return first.value
}

t.test('databases with different names or hosts stay apart', { skip }, async (t) => {
  t.same(await rowCountsAt(['a@db/orders', 'a@db/payments', 'b@db/orders']), [2, 1, 2, 2])
  t.same(await rowCountsAt(['a@orders-db/app', 'a@payments-db/app', 'a@localhost/app']), [2, 1, 2, 2])
  t.same(await rowCountsAt(['orders@db', 'payments@db']), [1, 1, 1])
  t.same(await rowCountsAt(['a@db:5432/app', 'a@db:5433/app'], [{}, { port: 5433 }]), [1, 1, 1, 1])
})

t.test('the options of a database say which connections reach it', { skip }, async (t) => {
  t.same(await rowCountsAt(['a@one/orders', 'b@two/payments'], [{ shared: true }]), [2, 2, 2])
  const named = [{ name: 'payments' }, { name: 'orders' }]
  t.same(await rowCountsAt(['a@primary/orders', 'a@replica/orders'], named), [2, 2, 0, 2])
  t.same(await rowCountsAt(['a@two/app'], [{ host: 'one' }, { host: 'two' }]), [1, 0, 1])
  await t.rejects(rowCountsAt([], [{ database: 'orders' }]), /no option 'database'/)
})

t.test('a database with the host of a connection comes before one for any host', { skip }, async (t) => {
  const calls = [{ name: 'app' }, { name: 'app', host: 'two' }]
  t.same(await rowCountsAt(['a@one/app', 'a@two/app'], calls), [1, 1, 1, 1])
  t.same(await rowCountsAt(['a@localhost/app'], [{ host: 'one' }, { host: 'localhost' }]), [1, 0, 1])
  t.same(await rowCountsAt(['a@one/app', 'a@localhost-two/app']), [1, 1, 1])
  await t.rejects(rowCountsAt([], [{ name: 'app' }, { name: 'app' }]), /exists already/)
})

t.test('a database that the scenario has not created is pointed out once', { skip }, async (t) => {
  const warnings = t.capture(console, 'warn')
  t.same(await rowCountsAt(['a@primary/shop', 'a@replica/shop']), [1, 1, 1])
  t.match(warnings.args(), whole({ length: 1, 0: [/replica:5432\/shop gets a database of its own/] }))
})

t.test('an open transaction does not block a different database', { skip }, async (t) => {
  const { value } = await simulate(quiet, async () => {
    const orders = await new Pool(await createDatabase(schema, { name: 'orders' })).connect()
    const payments = new Pool(await createDatabase('', { name: 'payments' }))
    await orders.query('BEGIN')
    return (await payments.query("SELECT to_regclass('entries') AS found")).rows
  })
  t.same(value, [{ found: null }])
})
