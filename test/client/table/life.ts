/** Months in the life of a ledger: deployments, rollbacks, other services, crashes and restores, in a seeded order. */
import assert from 'node:assert/strict'
import { Client, type EventTable, type EventTableOptions, partitionOfKey } from '../../../client/client.ts'
import { type Cluster, startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'

type Options = EventTableOptions<number, number>

/** A release of a service, with the state that a replay of a key's events gives it. */
interface Service {
  readonly title: string
  readonly options: Options
  readonly replay: (events: readonly number[]) => number
  readonly Client: typeof Client
}

interface Instance extends AsyncDisposable {
  readonly service: Service
  readonly table: EventTable<number, number>
}

const topic = 'ledger'
const keysOf = (partition: number) =>
  [...'abcdefgh'].filter((key) => partitionOfKey(Buffer.from(key), 2) === partition)
const [busyKeys, quietKeys] = [keysOf(0), keysOf(1)]
const logger = { debug() {}, info() {}, warn() {}, error() {} }

/** Each version has its own unit, so that a state of the wrong version shows. */
function ledger(name: string | undefined, version: number, isWrong = false): Service {
  const migrate = (old: number, from: number) => (isWrong ? 0 : (old / from) * version)
  return {
    title: `version ${version} of the ledger`,
    options: {
      initial: () => 0,
      evolve: (sum, cents) => sum + cents * version,
      snapshot: { every: 3, version, migrate, ...(name !== undefined && { name }) },
    },
    replay: (events) => events.reduce((sum, cents) => sum + cents * version, 0),
    Client,
  }
}

function counter(title: string, snapshot: NonNullable<Options['snapshot']>): Service {
  const options = { initial: () => 100, evolve: (count: number) => count + 1, snapshot }
  return { title, options, replay: (events) => 100 + events.length, Client }
}

/** With an even seed the ledger has no name, and is taken over from the old client. Otherwise that client runs beside it. */
export async function live(seed: number, OldClient: typeof Client): Promise<void> {
  await using cluster = await startCluster()
  await new Life(cluster, seed, OldClient).run()
}

class Life {
  readonly #cluster: Cluster
  readonly #random: SeededRandom
  readonly #name: string | undefined
  readonly #old: Service
  readonly #projection = counter('the projection', { name: 'counts', every: 2 })
  /** Every event that was acknowledged, and not undone by a restore. */
  readonly #events: { readonly key: string; readonly cents: number }[] = []
  #ledger: Service
  #lastVersion = 1

  constructor(cluster: Cluster, seed: number, OldClient: typeof Client) {
    this.#cluster = cluster
    this.#random = new SeededRandom(seed)
    this.#name = seed % 2 === 0 ? undefined : 'balances'
    this.#ledger = ledger(this.#name, 1)
    this.#old = { ...ledger(undefined, 1), title: 'the old client', Client: OldClient }
  }

  async run(): Promise<void> {
    await this.#begin()
    const steps = [
      () => this.#deploy(),
      () => this.#deployAndRollBack(),
      () => this.#copyOptions(),
      () => this.#crash(),
      () => this.#restore(),
      () => this.#visitAll(),
      () => this.#pass(30),
      () => this.#visit(this.#ledger, 1, quietKeys),
    ]
    for (const remaining = [...steps, ...steps]; remaining.length > 0; ) {
      await remaining.splice(this.#below(remaining.length), 1)[0]?.()
      await this.#pass(this.#below(4))
      await this.#visit(this.#ledger, 1 + this.#below(4))
    }
    await this.#end()
  }

  /** The first events are deleted, so that only snapshots have the state from then on. */
  async #begin(): Promise<void> {
    {
      await using old = await this.#open(this.#old)
      await this.#write(old, 1, quietKeys)
      for (const service of [this.#projection, this.#ledger]) await this.#visit(service)
      await this.#write(old, 3, quietKeys)
      await this.#write(old, 3)
    }
    await this.#visitAll()
    await this.#pass(2)
    await this.#visitAll()
  }

  /** Old versions lapse, the log follows the snapshots, and the old client can still start. */
  async #end(): Promise<void> {
    // Code that was rolled back to keeps the later version's events, until the next deployment.
    if (this.#ledger.options.snapshot?.version !== this.#lastVersion) await this.#deploy()
    for (let starts = 0; starts < 9; starts++) {
      await this.#pass(1)
      await this.#visit(this.#ledger)
    }
    await this.#visit(this.#ledger, 3)
    await this.#visitAll()
    await this.#pass(2)
    await this.#visitAll()
    if (this.#name === undefined)
      await this.#visit({ ...this.#ledger, title: 'the old client', Client: this.#old.Client })
    await using client = new Client({ bootstrap: this.#cluster.bootstrap, logger })
    const versions = (await client.snapshots.series(topic)).filter(
      ({ name }) => name === (this.#name ?? 'default'),
    )
    assert.equal(versions.length, 2, 'old versions still hold the log')
    const left = (await this.#cluster.records(topic)).filter(({ partition }) => partition === 0)
    assert.equal(left.length, 0, 'the log does not follow the snapshots')
  }

  async #deploy(): Promise<void> {
    await using before = await this.#open(this.#ledger)
    this.#ledger = ledger(this.#name, ++this.#lastVersion)
    await using after = await this.#open(this.#ledger)
    for (const instance of [before, after, before]) await this.#write(instance, 2)
    for (const instance of [before, after]) await this.#check(instance)
  }

  async #deployAndRollBack(): Promise<void> {
    const wrong = ledger(this.#name, ++this.#lastVersion, true)
    for (let days = 2 + this.#below(3); days > 0; days--) {
      await using instance = await this.#open(wrong)
      await this.#write(instance, 3)
      await instance.table.close()
      await this.#pass(1)
    }
    await this.#visit({ ...this.#ledger, title: 'the rolled-back ledger' })
  }

  /** A new service copies the ledger's option `snapshot`. It may fail, but must not harm the ledger. */
  async #copyOptions(): Promise<void> {
    // The last event has no snapshot, so the copy is the first to save it.
    for (const writes of [3, 1]) await this.#visit(this.#ledger, writes)
    try {
      await using _ = await this.#open(counter('the copy', { ...this.#ledger.options.snapshot, every: 1 }))
    } catch (error) {
      assert.match(String(error), /were deleted/)
    }
    await this.#pass(2)
  }

  /** The broker is killed while a closing instance saves. */
  async #crash(): Promise<void> {
    await using instance = await this.#open(this.#ledger)
    await this.#write(instance, 3)
    const fault = this.#cluster.faults.dropResponses({
      api: this.#below(2) === 0 ? 'AlterSnapshots' : 'Produce',
      times: 1,
    })
    await Promise.race([fault.whenFired(), instance.table.close()])
    await instance.table.close({ timeoutMs: 0 })
    await fault.undo()
    await this.#cluster.brokers[0]?.kill()
    await this.#cluster.brokers[0]?.restart()
  }

  /** An instance outlives a restore, after which the log grows to the same length with different events. */
  async #restore(): Promise<void> {
    await using survivor = await this.#open(this.#ledger)
    const checkpoint = await this.#cluster.checkpoint()
    await this.#write(survivor, 4)
    await checkpoint.restore()
    this.#events.length -= 4
    await this.#visit(this.#ledger, 4)
    await this.#check(survivor)
  }

  async #visitAll(): Promise<void> {
    for (const service of [this.#ledger, this.#projection, ...(this.#name === undefined ? [] : [this.#old])])
      await this.#visit(service)
  }

  async #visit(service: Service, writes = 0, keys = busyKeys): Promise<void> {
    await using instance = await this.#open(service)

    await this.#write(instance, writes, keys)
    await this.#check(instance)
  }

  async #open(service: Service): Promise<Instance> {
    const client = new service.Client({ bootstrap: this.#cluster.bootstrap, logger })
    try {
      const table = await client.table(topic, { partitions: 2, ...service.options })
      return { service, table, [Symbol.asyncDispose]: () => client.close() }
    } catch (cause) {
      await client.close()
      throw new Error(`${service.title} cannot start: ${String(cause)}`, { cause })
    }
  }

  /** The events form one batch, so that no snapshot falls between them by chance. */
  async #write({ table }: Instance, count: number, keys = busyKeys): Promise<void> {
    const events = Array.from({ length: count }, () => ({
      key: keys[this.#below(keys.length)] ?? '',
      cents: 1 + this.#below(1000),
    }))
    await Promise.all(events.map(({ key, cents }) => table.update(key, () => [cents])))
    this.#events.push(...events)
  }

  async #check({ table, service }: Instance): Promise<void> {
    await table.refresh()
    for (const key of [...busyKeys, ...quietKeys]) {
      const replayed = service.replay(
        this.#events.filter((event) => event.key === key).map(({ cents }) => cents),
      )
      assert.equal(
        table.get(key),
        replayed,
        `${service.title} has ${table.get(key)} for ${key}, and a replay ${replayed}`,
      )
    }
  }

  async #pass(days: number): Promise<void> {
    if (days > 0) await this.#cluster.clock.advance(`${days}d`)
  }

  #below(bound: number): number {
    return Math.floor(this.#random.float() * bound)
  }
}
