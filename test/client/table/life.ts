/** Months in the life of a ledger: deployments, canaries, rollbacks, other services, crashes and restores, in a seeded order. */
import assert from 'node:assert/strict'
import { Client, type EventTable, type EventTableOptions, partitionOfKey } from '../../../client/client.ts'
import { type Cluster, startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'

/** An event of a kind is understood from the ledger's version of that number on. Earlier versions ignore it. */
interface Event {
  readonly kind: number
  readonly cents: number
}

type Options = EventTableOptions<number, Event>
type Release = 'previous' | 'current'

/** A release of a service, with the state that a replay of a key's events gives it. */
interface Service {
  readonly title: string
  readonly options: Options & { readonly snapshot: NonNullable<Options['snapshot']> }
  readonly replay: (events: readonly Event[]) => number
  readonly client: Release
}

interface Instance extends AsyncDisposable {
  readonly service: Service
  readonly table: EventTable<number, Event>
}

interface Written extends Event {
  readonly key: string
  readonly writer: Service
}

const topic = 'ledger'
const keysOf = (partition: number) =>
  [...'abcdefgh'].filter((key) => partitionOfKey(Buffer.from(key), 2) === partition)
const [busyKeys, quietKeys] = [keysOf(0), keysOf(1)]
const logger = { debug() {}, info() {}, warn() {}, error() {} }

/** Only this key gets events of new kinds, so that old code always has others to write. */
const [pilotKey = ''] = busyKeys

/** Each version has its own unit, so that a state of the wrong version shows. */
function ledger(name: string, version: number, { declares = false, isWrong = false } = {}): Service {
  const migrate = (old: number, from: number) => (isWrong ? 0 : (old / from) * version)
  const evolve = (sum: number, { kind, cents }: Event) => (kind > version ? sum : sum + cents * version)
  const minVersion = ({ kind }: Event) => (declares || kind === 1 ? kind : undefined)
  const snapshot = { name, keepHistory: false, every: 3, version, migrate, minVersion }
  return {
    title: `version ${version} of the ledger`,
    options: { initial: () => 0, evolve, snapshot },
    replay: (events) => events.reduce(evolve, 0),
    client: 'current',
  }
}

function counter(title: string, snapshot: NonNullable<Options['snapshot']>): Service {
  const options = { initial: () => 100, evolve: (count: number) => count + 1, snapshot }
  return { title, options, replay: (events) => 100 + events.length, client: 'current' }
}

function onPreviousClient(service: Service): Service {
  return { ...service, title: `${service.title} on the previous client`, client: 'previous' }
}

/** Whether a key with these events has to fail for a service. */
function mustFail({ options }: Service, events: readonly Written[]): boolean {
  const { name, version = 1 } = options.snapshot
  return events.some(
    ({ kind, writer }) =>
      kind > version && writer.options.snapshot.name === name && writer.options !== options,
  )
}

/** With an even seed the ledger continues a table of the previous client. Otherwise that table runs beside it. */
export async function live(seed: number, previousClient: typeof Client): Promise<void> {
  await using cluster = await startCluster()
  await new Life(cluster, seed, previousClient).run()
}

class Life {
  readonly #cluster: Cluster
  readonly #random: SeededRandom
  readonly #name: string
  readonly #clients: Readonly<Record<Release, typeof Client>>
  readonly #old = onPreviousClient(ledger('default', 1))
  readonly #projection = counter('the projection', { name: 'counts', keepHistory: false, every: 2 })
  /** Every event that was acknowledged, and not undone by a restore. */
  readonly #events: Written[] = []
  #ledger: Service
  #lastVersion = 1

  constructor(cluster: Cluster, seed: number, previousClient: typeof Client) {
    this.#cluster = cluster
    this.#random = new SeededRandom(seed)
    this.#name = seed % 2 === 0 ? 'default' : 'balances'
    this.#ledger = ledger(this.#name, 1)
    this.#clients = { previous: previousClient, current: Client }
  }

  async run(): Promise<void> {
    await this.#begin()
    await this.#firstCanary()
    const steps = [
      () => this.#deploy(),
      () => this.#deployAndRollBack(),
      () => this.#canary(this.#nextVersion({ declares: true })),
      () => this.#canary(onPreviousClient(this.#nextVersion())),
      () => this.#visitOnPreviousClient(),
      () => this.#copyOptions(),
      () => this.#crash(),
      () => this.#restore(),
      () => this.#visitAll(),
      () => this.#pass(30),
      () => this.#visit(this.#ledger, 1, quietKeys),
    ]
    for (const remaining = [...steps, ...steps]; remaining.length > 0;) {
      await remaining.splice(this.#below(remaining.length), 1)[0]?.()
      await this.#pass(this.#below(4))
      await this.#visit(this.#ledger, 1 + this.#below(4))
    }
    await this.#foreignEvent()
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
    if (!this.#isLatest) await this.#deploy()
    for (let starts = 0; starts < 9; starts++) {
      await this.#pass(1)
      await this.#visit(this.#ledger)
    }
    await this.#visit(this.#ledger, 3)
    await this.#visitAll()
    await this.#pass(2)
    await this.#visitAll()
    await this.#visit(onPreviousClient(this.#ledger))
    await using client = new Client({ bootstrap: this.#cluster.bootstrap, logger })
    const versions = (await client.snapshots.series(topic)).filter(({ name }) => name === this.#name)
    assert.equal(versions.length, 2, 'old versions still hold the log')
    const left = (await this.#cluster.records(topic)).filter(({ partition }) => partition === 0)
    assert.equal(left.length, 0, 'the log does not follow the snapshots')
  }

  get #isLatest(): boolean {
    return this.#ledger.options.snapshot.version === this.#lastVersion
  }

  #nextVersion({ declares = this.#below(2) === 0, isWrong = false } = {}): Service {
    return ledger(this.#name, ++this.#lastVersion, { declares, isWrong })
  }

  /** The canary's `minVersion` returns nothing for its event, which the first ledger must not misread on either client. */
  async #firstCanary(): Promise<void> {
    await this.#canary(this.#nextVersion({ declares: false }))
    await this.#visit(this.#old, 3)
    await this.#visitAll()
    await this.#pass(2)
    await this.#deploy()
  }

  /** A later version writes beside the ledger and is stopped. The ledger continues for longer than the undo period. */
  async #canary(canary: Service): Promise<void> {
    {
      await using running = await this.#open(this.#ledger)
      await using instance = await this.#open(canary)
      await this.#writeNewKind(instance)
      await this.#write(running, 3)
      await this.#check(running)
    }
    await this.#visitOnPreviousClient()
    await this.#pass(2)
    await this.#visit(this.#ledger, 3)
  }

  /** Another service writes an event for a version that writes nothing itself, and lapses after its rollback. */
  async #foreignEvent(): Promise<void> {
    await this.#deploy()
    await this.#visit(this.#nextVersion())
    {
      await using other = await this.#open(this.#projection)
      await this.#writeNewKind(other, this.#lastVersion)
    }
    for (let days = 0; days < 9; days++) {
      await this.#visit(this.#ledger, 3)
      await this.#pass(1)
    }
  }

  #visitOnPreviousClient(): Promise<void> {
    return this.#visit(onPreviousClient(this.#ledger), 3)
  }

  async #deploy(): Promise<void> {
    await using before = await this.#open(this.#ledger)
    this.#ledger = this.#nextVersion()
    await using after = await this.#open(this.#ledger)
    await this.#writeNewKind(after)
    for (const instance of [before, after, before]) await this.#write(instance, 2)
    for (const instance of [before, after]) await this.#check(instance)
  }

  async #deployAndRollBack(): Promise<void> {
    const wrong = this.#nextVersion({ isWrong: true })
    for (let days = 2 + this.#below(3); days > 0; days--) {
      await using instance = await this.#open(wrong)
      await this.#writeNewKind(instance)
      await this.#write(instance, 2)
      await instance.table.close()
      await this.#pass(1)
    }
    await this.#visit({ ...this.#ledger, title: 'the rolled-back ledger' })
  }

  /** A new service copies the ledger's option `snapshot`. It may fail, but must not harm the ledger. */
  async #copyOptions(): Promise<void> {
    // No code saves after the events of a later version.
    if (!this.#isLatest) await this.#deploy()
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
    for (const service of [this.#ledger, this.#projection, ...(this.#name === 'default' ? [] : [this.#old])])
      await this.#visit(service)
  }

  async #visit(service: Service, writes = 0, keys = busyKeys): Promise<void> {
    await using instance = await this.#open(service)
    await this.#write(instance, writes, keys)
    await this.#check(instance)
  }

  async #open(service: Service): Promise<Instance> {
    const client = new this.#clients[service.client]({ bootstrap: this.#cluster.bootstrap, logger })
    try {
      const table = await client.table(topic, { partitions: 2, ...service.options })
      return { service, table, [Symbol.asyncDispose]: () => client.close() }
    } catch (cause) {
      await client.close()
      throw new Error(`${service.title} cannot start: ${String(cause)}`, { cause })
    }
  }

  /** The events form one batch, so that no snapshot falls between them by chance. */
  async #write({ table, service }: Instance, count: number, keys = busyKeys): Promise<void> {
    const open = keys.filter((key) => !mustFail(service, this.#eventsOf(key)))
    const events = Array.from({ length: count }, () => ({
      key: open[this.#below(open.length)] ?? '',
      kind: 1,
      cents: 1 + this.#below(1000),
      writer: service,
    }))
    await Promise.all(events.map(({ key, kind, cents }) => table.update(key, () => [{ kind, cents }])))
    this.#events.push(...events)
  }

  async #writeNewKind(
    { table, service }: Instance,
    kind = service.options.snapshot.version ?? 1,
  ): Promise<void> {
    const event = { kind, cents: 1 + this.#below(1000) }
    await table.update(pilotKey, () => [event])
    this.#events.push({ ...event, key: pilotKey, writer: service })
  }

  #eventsOf(key: string): Written[] {
    return this.#events.filter((event) => event.key === key)
  }

  async #check({ table, service }: Instance): Promise<void> {
    await table.refresh()
    const isFailed = mustFail(service, this.#eventsOf(pilotKey))
    const probe = table.update(pilotKey, () => [])
    if (!isFailed) await probe
    else
      await assert.rejects(
        probe,
        { code: 'KEY_FAILED' },
        `${service.title} decides on an event that it misreads`,
      )
    for (const key of [...busyKeys, ...quietKeys]) {
      if (key === pilotKey && isFailed) {
        assert.throws(() => table.get(key), { code: 'KEY_FAILED' }, `${service.title} reads a failed key`)
        continue
      }
      const [state, replayed] = [table.get(key), service.replay(this.#eventsOf(key))]
      assert.equal(state, replayed, `${service.title} has ${state} for ${key}, and a replay ${replayed}`)
    }
  }

  async #pass(days: number): Promise<void> {
    if (days > 0) await this.#cluster.clock.advance(`${days}d`)
  }

  #below(bound: number): number {
    return Math.floor(this.#random.float() * bound)
  }
}
