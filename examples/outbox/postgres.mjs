// PostgreSQL for `simulate`: serves PGlite on the simulated network. Copy this file as it is.
import { createServer } from 'node:net'
import { Duplex, pipeline } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { PGlite } from '@electric-sql/pglite'
import { pgcrypto } from '@electric-sql/pglite/contrib/pgcrypto'
import { uuid_ossp } from '@electric-sql/pglite/contrib/uuid_ossp'
import { lifeSignal, rerunAfter } from 'lograft/testing'

async function createEngine() {
  const pglite = await PGlite.create({ extensions: { pgcrypto, uuid_ossp } })

  // PGlite's own device buffers random bytes from one run to the next, so `gen_random_uuid()` would not replay.
  pglite.Module.FS.unlink('/dev/urandom')
  pglite.Module.FS.createDevice('/dev', 'urandom', () => Math.floor(256 * Math.random()))

  // Virtual time stands still during a statement, so these would spin forever. A built-in function can only be renamed.
  const sleeps = { pg_sleep: 'float8', pg_sleep_for: 'interval', pg_sleep_until: 'timestamptz' }
  for (const [name, type] of Object.entries(sleeps)) {
    await pglite.exec(`
      ALTER FUNCTION ${name} RENAME TO real_${name};
      CREATE FUNCTION pg_catalog.${name}(${type}) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
        RAISE feature_not_supported USING MESSAGE = '${name} cannot be simulated. Wait in JavaScript instead.';
      END $$`)
  }
  // PGlite has one session, so transactions take turns. The first connection in the queue has it.
  return { pglite, queue: [] }
}

// PGlite loads its files asynchronously, which cannot complete in a scenario. So all runs share these, one for each database.
const engines = [await createEngine()]

/** The databases and the servers of the current run. */
let run = null

/**
 * Call this at the start of a scenario. It creates a database with the schema, serves it on the port to any user, and
 * returns options for `pg.Pool` or `pg.Client`.
 *
 * The database has the `name` and `host` that are given, or else those of the first connection. A connection to any other
 * name or host gets a database of its own, unless `shared` is true.
 */
export async function createDatabase(schema = '', options = {}) {
  const { port = 5432, name, host, shared = false, ...unknown } = options
  for (const key of Object.keys(unknown)) throw new TypeError(`createDatabase: there is no option '${key}'`)
  if (run === null || run.life.aborted) run = { life: lifeSignal(), databases: [], ports: new Set() }
  const { life, databases, ports } = run
  const isDefault = name === undefined && host === undefined
  const address = { port, name, host: host?.toLowerCase() }
  if (
    !isDefault &&
    databases.some((one) => one.port === port && one.name === name && one.host === address.host)
  )
    throw new TypeError(`createDatabase: ${JSON.stringify(address)} exists already`)
  const database = addDatabase(databases, { ...address, schema, shared, isDefault })
  const engine = await database.engine
  if (!ports.has(port)) {
    ports.add(port)
    createServer((socket) => {
      const open = (name) => databaseAt(databases, { port, name, host: socket.servername }).engine
      pipeline(socket, new Connection(life, open), socket, () => {})
    }).listen(port)
  }
  return { user: 'postgres', ssl: false, stream: () => new Connection(lifeSignal(), () => engine) }
}

function addDatabase(databases, properties) {
  const index = databases.length
  const engine =
    index < engines.length
      ? resetDatabase(properties.schema, engines[index])
      : rerunAfter(async () => engines.push(await createEngine()))
  databases.push({ ...properties, engine })
  return databases[index]
}

const warnings = new Set()

/** A check that reads a different database than the service finds nothing wrong. */
function warnOnce(warning) {
  if (!warnings.has(warning)) console.warn(warning)
  warnings.add(warning)
}

/** Finds or creates the database that a connection asks for. `localhost` may stand for any host. */
function databaseAt(databases, { port, name, host: asked }) {
  const host = /^(localhost$|127\.|::1$|0\.0\.0\.0$)/.test(asked) ? undefined : asked
  const onPort = databases.filter((one) => one.port === port)
  const onHost = onPort.filter((one) => host === undefined || (one.host ?? host) === host)
  const named = (some) => some.find((one) => one.name === name) ?? some.find((one) => one.name === undefined)
  let found =
    named(onPort.filter((one) => one.host !== undefined && one.host === asked)) ??
    named(onHost) ??
    onHost.find((one) => one.shared)
  if (found === undefined) {
    warnOnce(
      `postgres.mjs: ${asked}:${port}/${name} gets a database of its own, which no call of createDatabase has returned. ` +
        'Call createDatabase for it with a name or a host, or pass shared: true if there is only one database.',
    )
    const schema = onPort.find((one) => one.isDefault)?.schema ?? ''
    found = addDatabase(databases, { port, schema, isDefault: true })
  }
  if (found.shared) return found
  found.name ??= name
  if (found.isDefault) found.host ??= host
  return found
}

export async function resetDatabase(schema, engine = engines[0]) {
  const { pglite } = engine
  // The schema of an earlier run may have failed inside a transaction.
  await pglite.exec('ROLLBACK')
  await pglite.exec('DISCARD ALL')
  const { rows } = await pglite.query(`
    SELECT quote_ident(nspname) AS name FROM pg_namespace WHERE nspname !~ '^(pg_|information_schema$)'`)
  for (const { name } of rows) await pglite.exec(`DROP SCHEMA ${name} CASCADE`)
  await pglite.exec(`CREATE SCHEMA public; SELECT setseed(${Math.random()}); ${schema}`)
  return engine
}

// Messages of PostgreSQL's protocol: ReadyForQuery outside a transaction, a Query, and an SSLRequest.
const idle = Buffer.from('Z\0\0\0\x05I')
const rollback = Buffer.from('Q\0\0\0\x0dROLLBACK\0')
const sslRequest = Buffer.from('0000000804d2162f', 'hex')

/** A query takes virtual time in each direction, so that a crash can come before or after its effect. */
const latency = () => sleep(1 + 4 * Math.random())

/** Those of a StartupMessage. */
function parametersOf(startup) {
  const pairs = startup.toString('utf8', 8).matchAll(/([^\0]+)\0([^\0]*)\0/g)
  return Object.fromEntries([...pairs].map(([, name, value]) => [name, value]))
}

/** PGlite ignores the parameters of a StartupMessage, so this returns an ErrorResponse for those that would change results. */
function refusalOf(parameters) {
  for (const [name, value] of Object.entries(parameters)) {
    if (!['options', 'idle_in_transaction_session_timeout', 'replication'].includes(name)) continue
    const text = `PGlite's shared session cannot apply ${name}: '${value}'. Omit it in a simulation.`
    const response = Buffer.from(`E\0\0\0\0SFATAL\0C0A000\0M${text}\0\0`)
    response.writeUInt32BE(response.length - 1, 1)
    return response
  }
  return null
}

/** The number of bytes that form whole messages. Only those of the startup lack the letter before their length. */
function wholeMessagesIn(bytes) {
  let end = 0
  for (;;) {
    const lengthAt = bytes[end] === 0 ? end : end + 1
    const next = lengthAt + 4 > bytes.length ? Infinity : lengthAt + Math.max(4, bytes.readUInt32BE(lengthAt))
    if (next > bytes.length) return end
    end = next
  }
}

/** The server's side of a connection. pg can also use it directly, instead of a socket. */
export class Connection extends Duplex {
  #life
  #open
  #engine = null
  #onTurn = () => {}
  #received = Buffer.alloc(0)

  /**
   * @param {AbortSignal} life aborts when the process that owns the connection ends
   * @param open returns the engine of the database with a name
   */
  constructor(life, open = () => engines[0]) {
    super()
    this.#open = open
    this.#life = life
    life.addEventListener('abort', this.#disconnect)
  }

  get #isClosed() {
    return this.destroyed || this.#life.aborted
  }

  async #exchange(request) {
    await latency()
    // Code can resume after its run has ended, and nothing would remove its connection from the queue.
    if (this.#isClosed) return
    // The simulated network accepts TLS, and speaks none.
    if (request.equals(sslRequest)) return void this.push('S')
    if (this.#engine === null) {
      const parameters = parametersOf(request)
      // A CancelRequest has none, and no statement is running that it could cancel.
      if (parameters.user === undefined) return void this.push(null)
      const refusal = refusalOf(parameters)
      if (refusal !== null) return void this.push(refusal)
      this.#engine = await this.#open(parameters.database || parameters.user)
      if (this.#isClosed) return
    }
    const { pglite, queue } = this.#engine
    if (!queue.includes(this)) queue.push(this)
    if (queue[0] !== this) await new Promise((resolve) => (this.#onTurn = resolve))
    if (this.#isClosed) return
    const response = Buffer.from(pglite.execProtocolRawSync(request))
    if (response.subarray(-idle.length).equals(idle)) this.#leaveQueue()
    await latency()
    this.push(response)
  }

  #disconnect = () => {
    const { pglite, queue = [] } = this.#engine ?? {}
    if (queue[0] === this) pglite.execProtocolRawSync(rollback)
    if (queue.includes(this)) this.#leaveQueue()
  }

  #leaveQueue() {
    const { queue } = this.#engine
    queue.splice(queue.indexOf(this), 1)
    queue[0]?.#onTurn()
  }

  _writev(writes, done) {
    const bytes = Buffer.concat([this.#received, ...writes.map(({ chunk }) => chunk)])
    const end = wholeMessagesIn(bytes)
    this.#received = bytes.subarray(end)
    if (end === 0) done()
    else void this.#exchange(bytes.subarray(0, end)).then(done, done)
  }

  _final(done) {
    this.push(null)
    done()
  }

  _destroy(error, done) {
    this.#life.removeEventListener('abort', this.#disconnect)
    this.#disconnect()
    done(error)
  }

  connect() {
    process.nextTick(() => this.emit('connect'))
  }

  _read() {}
  setNoDelay() {}
  setKeepAlive() {}
  ref() {}
  unref() {}
}
