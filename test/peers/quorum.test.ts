// @slow measures real time
/**
 * A quorum of three brokers that are connected by PeerNetwork, on a simulated network and on real sockets.
 */
import t, { type Test } from 'tap'
import { NodeClock } from '../../src/io/node-clock.ts'
import { NodeNet } from '../../src/io/node-net.ts'
import type { Clock, Net } from '../../src/io/world.ts'
import type { QuorumMember } from '../../src/replica/quorum-member.ts'
import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import { SimNet } from '../../src/testkit/world/sim-net.ts'
import type { PathShape } from '../../src/testkit/world/sim-path.ts'
import { VirtualClock } from '../../src/testkit/world/virtual-clock.ts'
import { batchOf, type Fate, propose, valuesOf } from '../replica/fixture.ts'
import { connectAll, HostedNode, topic } from './fixture.ts'

const name = `${topic}-0`
const ids = [1, 2, 3]

class ThreeBrokers {
  readonly nodes: HostedNode[] = []
  readonly members: QuorumMember[] = []
  readonly #pass: (ms: number) => Promise<void>

  constructor(pass: (ms: number) => Promise<void>) {
    this.#pass = pass
  }

  async open(options: {
    clock: Clock
    netOf: (id: number) => Net
    address?: string
    heartbeatMs?: number
    electionTimeoutMs?: number
  }): Promise<void> {
    const { clock, netOf, address } = options
    const timeouts = {
      electionTimeoutMs: options.electionTimeoutMs ?? 300,
      heartbeatMs: options.heartbeatMs ?? 30,
    }
    for (const id of ids) {
      const node = new HostedNode(
        { id, clock, net: netOf(id), ...(address === undefined ? {} : { address }) },
        timeouts,
      )
      await node.listen()
      this.nodes.push(node)
    }
    connectAll(this.nodes)
    for (const node of this.nodes) this.members.push(await node.open(name, ids))
  }

  async pass(ms: number): Promise<void> {
    await this.#pass(ms)
  }

  async until(what: string, holds: () => boolean, limitMs = 10_000): Promise<void> {
    for (let waitedMs = 0; !holds(); waitedMs += 10) {
      if (waitedMs > limitMs) throw new Error(`${what}: not within ${limitMs} ms`)
      await this.#pass(10)
    }
  }

  async leader(except: QuorumMember | null = null): Promise<QuorumMember> {
    const find = (): QuorumMember | undefined =>
      this.members.find((member) => member.isReady && member !== except)
    await this.until('a leader is ready', () => find() !== undefined)
    return find() as QuorumMember
  }

  nodeOf(member: QuorumMember): HostedNode {
    return this.nodes[this.members.indexOf(member)] as HostedNode
  }

  get epochs(): number[] {
    return this.members.map(({ epoch }) => epoch)
  }

  async converged(): Promise<void> {
    await this.until('all logs are equal', () => {
      const controlEntries = new Set(
        this.members.map(({ highWatermark, log }) => `${highWatermark} ${log.end}`),
      )
      return controlEntries.size === 1 && this.members.some(({ isReady }) => isReady)
    })
  }

  async close(): Promise<void> {
    const closed = Promise.all(
      this.nodes.map(async ({ host, network }) => {
        await network.close()
        await host.close()
      }),
    )
    let isOver = false
    void closed.then(() => (isOver = true))
    await this.until('all brokers are closed', () => isOver)
    await closed
  }
}

async function simulated(
  seed: number,
  shape: Partial<PathShape> = {},
): Promise<{ brokers: ThreeBrokers; net: SimNet; clock: VirtualClock }> {
  const clock = new VirtualClock()
  const net = new SimNet({ clock, random: new SeededRandom(seed), shape })
  const brokers = new ThreeBrokers((ms) => clock.advance(ms))
  await brokers.open({ clock, netOf: (id) => net.at(`n${id}`) })
  return { brokers, net, clock }
}

async function real(
  t: Test,
  timeouts: { heartbeatMs: number; electionTimeoutMs: number },
): Promise<ThreeBrokers> {
  const brokers = new ThreeBrokers((ms) => new Promise((resolve) => setTimeout(resolve, ms)))
  await brokers.open({
    clock: new NodeClock(),
    netOf: () => new NodeNet(),
    address: '127.0.0.1',
    ...timeouts,
  })
  t.teardown(() => brokers.close())
  return brokers
}

t.test('a leader is elected, replicates, and is replaced when it is isolated', async (t) => {
  const { brokers, net, clock } = await simulated(1, { delayMs: 1, jitterMs: 5 })
  const first = await brokers.leader()
  const fates: Fate[] = []
  for (let i = 0; i < 30; i++) {
    propose(first, fates, `v${i}`)
    await brokers.pass(i % 3)
  }
  await brokers.until('all is committed', () => fates.length === 30)
  const id = brokers.nodeOf(first).id
  net.isolate(`n${id}`)
  propose(first, fates, 'alone')
  const second = await brokers.leader(first)
  t.ok(second.epoch > first.epoch)
  propose(second, fates, 'by the new leader')
  await brokers.until('the others commit', () => fates.includes('by the new leader committed'))
  await brokers.until('the isolated leader steps down', () => first.role !== 'leader')
  net.healAll()
  await brokers.converged()
  const wanted = [...Array.from({ length: 30 }, (_, i) => `v${i}`), 'by the new leader']
  for (const member of brokers.members) t.same(await valuesOf(member), wanted)
  t.equal(fates.filter((fate) => fate.startsWith('alone')).join(), 'alone REQUEST_TIMED_OUT')
  await brokers.close()
  t.equal(net.connections, 0)
  await clock.advance(10_000)
  t.equal(clock.pendingTimers, 0)
})

t.test('acknowledged entries survive any faults of the network, and the logs converge', async (t) => {
  let kept = 0
  for (let seed = 1; seed <= 12; seed++) {
    const random = new SeededRandom(seed).fork('faults')
    const { brokers, net } = await simulated(seed, {
      delayMs: random.float() * 5,
      jitterMs: random.float() * 20,
      chunkBytesMax: 1 + random.below(5000),
    })
    const fates: Fate[] = []
    const [one, other] = [() => `n${1 + random.below(3)}`, () => `n${1 + random.below(3)}`]
    const faults = [
      () => net.cut(one(), other()),
      () => net.heal(one(), other()),
      () => net.healAll(),
      () => net.reset(one(), other()),
      () => net.clog(one(), other(), random.below(300)),
      () => net.isolate(one()),
      () => {},
    ]
    for (let step = 0; step < 60; step++) {
      faults[random.below(faults.length)]?.()
      for (const member of brokers.members)
        if (member.isReady) propose(member, fates, `s${step}m${member.epoch}`)
      await brokers.pass(random.below(120))
    }
    net.healAll()
    await brokers.leader()
    await brokers.converged()
    const [values, ...others] = await Promise.all(brokers.members.map((member) => valuesOf(member)))
    for (const same of others) t.same(same, values)
    const acknowledged = fates.flatMap((fate) => (fate.endsWith(' committed') ? [fate.split(' ')[0]] : []))
    kept += acknowledged.length
    t.same(
      acknowledged.filter((value) => values?.includes(value ?? '') !== true),
      [],
      `seed ${seed}`,
    )
    await brokers.close()
  }
  t.ok(kept > 200, `${kept} acknowledged`)
})

t.test('a saturated link causes no election (R-28)', async (t) => {
  const { brokers } = await simulated(1, { bytesPerMs: 1000, windowBytes: 65_536, delayMs: 1, jitterMs: 1 })
  const leader = await brokers.leader()
  const before = brokers.epochs
  const big = 'x'.repeat(300_000)
  let refused = 0
  const fates: Fate[] = []
  for (let round = 0; round < 300; round++) {
    try {
      propose(leader, fates, big)
    } catch {
      refused++
    }
    await brokers.pass(20)
    t.same(brokers.epochs, before)
  }
  t.ok(refused > 0 || fates.length < 290, 'more was proposed than the link can carry')
  t.ok(fates.length > 10 && fates.every((fate) => fate.endsWith('committed')))
  await brokers.close()
})

t.test('on real sockets, neither load nor a stalled event loop causes an election', async (t) => {
  const brokers = await real(t, { electionTimeoutMs: 1500, heartbeatMs: 100 })
  const first = await brokers.leader()
  const fates: Fate[] = []
  for (let i = 0; i < 20; i++) propose(first, fates, `v${i}`)
  await brokers.until('all is committed', () => fates.length === 20)
  const epochs = brokers.epochs

  const big = batchOf('x'.repeat(900_000))
  let acknowledged = 0
  for (let bytes = 0; bytes < 100e6; bytes += big.length) {
    const { endOffset, epoch } = first.propose(Buffer.from(big))
    first.onCommitted(endOffset, epoch, () => acknowledged++)
    await new Promise((resolve) => setImmediate(resolve))
    await brokers.until(
      'the queue has room',
      () =>
        (brokers.nodeOf(first).network.peers[0]?.waitingBytes ?? 0) < 16e6 &&
        first.log.end - first.highWatermark < 40,
    )
  }
  await brokers.until('all is committed', () => first.highWatermark === first.log.end)
  t.same(brokers.epochs, epochs, 'load causes no election')
  t.ok(acknowledged > 100)

  for (let untilMs = performance.now() + 900; performance.now() < untilMs;);
  propose(first, fates, 'after the stall')
  await brokers.until('the followers have responded', () => fates.length === 21)
  await brokers.converged()
  t.same(brokers.epochs, epochs, 'a stalled event loop causes no election (R-43)')
  for (const node of brokers.nodes) t.same(node.messagesOf('peer.disconnected'), [])

  const dead = brokers.nodeOf(first)
  await dead.network.close()
  const second = await brokers.leader(first)
  propose(second, fates, 'by the new leader')
  await brokers.until('the others commit', () => fates.includes('by the new leader committed'))
  t.ok(second.epoch > (epochs[0] ?? 0))
})
