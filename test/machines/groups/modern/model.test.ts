// @slow
/**
 * Random histories of one group: members of both protocols join, leave, crash and change their subscriptions,
 * responses get lost, assignments arrive late, topics change and coordinators fail. After every step no partition
 * has two owners. Once the faults stop, the group converges. LOGRAFT_MODEL_SEEDS sets the number of histories.
 */

import assert from 'node:assert/strict'
import t from 'tap'
import type { InstallTargetCommand } from '../../../../src/machines/groups/modern/commands.ts'
import { pick, SeededRandom } from '../../../../src/testkit/world/seeded-random.ts'
import { isLongRun } from '../../../support/long-run.ts'
import { testSeed } from '../../../support/seed.ts'
import { ClassicClient, ConsumerClient, type ModelClient } from './model-clients.ts'
import { Stage, sessionMs } from './stage.ts'

const seeds = Number(process.env.LOGRAFT_MODEL_SEEDS ?? (isLongRun ? 600 : 30))
t.setTimeout(Math.max(120_000, 1000 * seeds))
const subscriptions = [['a'], ['a', 'b'], ['a', 'b'], ['b', 'c'], ['a', 'b', 'c']]

class History {
  readonly random: SeededRandom
  readonly classicShare: number
  readonly stage = new Stage({ a: 4, b: 3 })
  readonly clients = new Set<ModelClient>()
  /** The types that the group has had, in order. */
  readonly types: string[] = []
  #computed: InstallTargetCommand | null = null

  constructor(random: SeededRandom, classicShare: number) {
    this.random = random
    this.classicShare = classicShare
  }

  step(): void {
    const { random, stage } = this
    const client = this.clients.size === 0 ? null : pick([...this.clients], random)
    const draw = random.below(100)
    if (client === null || draw < 5) this.#start()
    else if (draw < 9) this.#stop(client)
    else if (draw < 11) client.subscribe(pick(subscriptions, random))
    else if (draw < 13) this.#changeTopic(pick(['a', 'b', 'c'], random))
    else if (draw < 14) stage.harness.failOver()
    else if (draw < 18) stage.harness.advance(pick([100, 2000, 2000, 20_000], random))
    else if (draw < 24) this.#computeOrInstall()
    else client.step({ isLost: random.chance(0.1), isLate: random.chance(0.25) })
    this.checkOwners()
    const type = stage.group === null ? 'classic' : 'consumer'
    if (type !== this.types.at(-1) && this.#members.size > 0) this.types.push(type)
  }

  /** A client that the coordinator has removed may not know it yet. Its commits are fenced. */
  checkOwners(): void {
    const owners = new Map<string, string>()
    const members = this.#members
    for (const client of this.clients) {
      const { memberId } = client
      if (!members.has(memberId)) continue
      for (const key of client.exclusive()) {
        if (this.stage.catalog.byId(key.slice(0, 36)) === undefined) continue
        assert.equal(owners.get(key), undefined, `${key} is owned by ${memberId} and ${owners.get(key)}`)
        owners.set(key, memberId)
      }
    }
  }

  converge(): void {
    const { stage, clients } = this
    // A crashed static member makes each classic rebalance last its whole timeout, until its session expires.
    for (let round = 0; round < 80; round++) {
      // Classic clients notice changes of their topics themselves.
      if (round === 25 && stage.group === null) for (const client of clients) client.subscribe(client.topics)
      for (const client of clients) {
        // The last faults are lost responses, so that no later change of the group makes up for one.
        client.step({ isLost: round < 10 && this.random.chance(0.4), isLate: false })
        this.checkOwners()
      }
      stage.harness.advance(sessionMs / 10)
    }
    const expected = [...new Set([...clients].flatMap(({ topics }) => topics))].flatMap((name) =>
      [...(stage.topics.get(name)?.placements.keys() ?? [])].map((index) => `${stage.idOf(name)} ${index}`),
    )
    assert.deepEqual(
      [...clients].flatMap(({ owned }) => [...owned]).sort(),
      expected.sort(),
      'each partition has an owner',
    )
    assert.equal(this.#members.size, clients.size)
    if (clients.size > 0) {
      const isConsumerGroup = [...clients].some((client) => client instanceof ConsumerClient)
      assert.equal(
        isConsumerGroup ? stage.describe().value.phase : (stage.group ?? stage.harness.phase()),
        'Stable',
      )
    }
    const { changes } = stage.harness
    for (const client of clients) client.step({ isLost: false, isLate: false })
    assert.equal(stage.harness.changes, changes, 'the heartbeats of a stable group write nothing')
    stage.harness.checkReplica()
  }

  get #members(): ReadonlyMap<string, unknown> {
    return this.stage.group?.members ?? this.stage.harness.state.live.get('g')?.members ?? new Map()
  }

  #start(): void {
    const { random, stage, clients } = this
    const instanceId = pick([null, null, 'one', 'two'], random)
    if (
      clients.size >= 5 ||
      [...clients].some((other) => instanceId !== null && other.instanceId === instanceId)
    )
      return
    const topics = pick(subscriptions, random)
    const client = random.chance(this.classicShare)
      ? Object.assign(new ClassicClient(stage, topics, instanceId), { isCooperative: random.chance(0.5) })
      : Object.assign(new ConsumerClient(stage, topics, instanceId), {
          assignor: pick([null, 'uniform', 'range'], random),
          repeatsRequests: random.chance(0.5),
        })
    clients.add(client)
  }

  #stop(client: ModelClient): void {
    this.clients.delete(client)
    if (this.random.chance(0.7)) client.close()
  }

  #changeTopic(name: string): void {
    const { stage } = this
    // The classic protocol has no topic ids, so it cannot tell a re-created topic from the old one.
    if (this.classicShare === 0 && this.random.chance(0.5)) stage.topics.delete(name)
    else stage.setTopic(name, (stage.topics.get(name)?.placements.length ?? 0) + 1)
  }

  /** As in the broker, a target is discarded when its group has been replaced. */
  #computeOrInstall(): void {
    if (this.#computed !== null && this.#computedFor === this.stage.group)
      this.stage.harness.ask(this.#computed)
    this.#computed = this.#computed === null ? this.stage.computeTarget() : null
    this.#computedFor = this.stage.group
  }

  #computedFor: unknown = null
}

function runHistories(classicShare: number): string[] {
  return Array.from({ length: seeds }, (_, n) => {
    const seed = testSeed + n
    const history = new History(new SeededRandom(seed), classicShare)
    try {
      for (let step = 0; step < 300; step++) history.step()
      history.converge()
    } catch (cause) {
      throw new Error(`seed ${seed}: ${String(cause)}`, { cause })
    }
    return history.types.join()
  })
}

t.test('a consumer group gives no partition to two members, and converges', async (t) => {
  t.strictSame(new Set(runHistories(0)), new Set(['consumer']))
})

t.test(
  'a group that migrates between the protocols gives no partition to two members, and converges',
  async (t) => {
    const migrations = runHistories(0.65).filter((types) => types.includes('classic,consumer,classic'))
    t.ok(migrations.length > seeds / 10, `${migrations.length} histories migrate in both directions`)
  },
)
