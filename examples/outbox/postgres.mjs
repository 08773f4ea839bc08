// PostgreSQL for `simulate`: connects the pg driver to PGlite. Copy this file as it is.
import { Duplex } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { PGlite } from '@electric-sql/pglite'
import { lifeSignal } from 'lograft/testing'

// PGlite loads its files asynchronously, which cannot complete in a scenario. So all runs share this one.
const pglite = await PGlite.create()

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

/** Call this at the start of a scenario. It empties the database, and returns options for `pg.Pool` or `pg.Client`. */
export async function createDatabase(schema = '') {
  // The schema of an earlier run may have failed inside a transaction.
  await pglite.exec('ROLLBACK')
  await pglite.exec('DISCARD ALL')
  const { rows } = await pglite.query(`
    SELECT quote_ident(nspname) AS name FROM pg_namespace WHERE nspname !~ '^(pg_|information_schema$)'`)
  for (const { name } of rows) await pglite.exec(`DROP SCHEMA ${name} CASCADE`)
  await pglite.exec(`CREATE SCHEMA public; SELECT setseed(${Math.random()}); ${schema}`)
  return { user: 'postgres', ssl: false, stream: () => new Connection(lifeSignal()) }
}

// Messages of PostgreSQL's protocol: ReadyForQuery outside a transaction, and a Query.
const idle = Buffer.from('Z\0\0\0\x05I')
const rollback = Buffer.from('Q\0\0\0\x0dROLLBACK\0')

/** PGlite has one session, so transactions take turns. The first connection has it, and the others wait. */
const queue = []

/** A query takes virtual time in each direction, so that a crash can come before or after its effect. */
const latency = () => sleep(1 + 4 * Math.random())

/** PGlite ignores the parameters of a StartupMessage, so this refuses those that would change results. */
function checkStartup(message) {
  for (const [, name, value] of message.toString('utf8', 8).matchAll(/([^\0]+)\0([^\0]*)\0/g)) {
    if (['options', 'idle_in_transaction_session_timeout', 'replication'].includes(name))
      throw new Error(`PGlite's shared session cannot apply ${name}: '${value}'. Omit it in a simulation.`)
  }
}

/** What pg uses instead of a socket. */
export class Connection extends Duplex {
  #life
  #onTurn = () => {}

  /** @param {AbortSignal} life aborts when the process that owns the connection ends */
  constructor(life) {
    super()
    this.#life = life
    life.addEventListener('abort', () => this.#disconnect())
  }

  get #isClosed() {
    return this.destroyed || this.#life.aborted
  }

  async #exchange(request) {
    await latency()
    // Code can resume after its run has ended, and nothing would remove its connection from the queue.
    if (this.#isClosed) return
    // All later messages begin with a letter.
    if (request[0] === 0) checkStartup(request)
    if (!queue.includes(this)) queue.push(this)
    if (queue[0] !== this) await new Promise((resolve) => (this.#onTurn = resolve))
    if (this.#isClosed) return
    const response = Buffer.from(pglite.execProtocolRawSync(request))
    if (response.subarray(-idle.length).equals(idle)) this.#leaveQueue()
    await latency()
    this.push(response)
  }

  #disconnect() {
    if (queue[0] === this) pglite.execProtocolRawSync(rollback)
    if (queue.includes(this)) this.#leaveQueue()
  }

  #leaveQueue() {
    queue.splice(queue.indexOf(this), 1)
    queue[0]?.#onTurn()
  }

  _writev(writes, done) {
    void this.#exchange(Buffer.concat(writes.map(({ chunk }) => chunk))).then(done, done)
  }

  _final(done) {
    this.push(null)
    done()
  }

  _destroy(error, done) {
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
