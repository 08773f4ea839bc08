// @slow restores five simulated clusters
/** The source of a move is restored after its target has taken over, and before the controller has learned that. */
import t from 'tap'
import { hostOf } from '../../support/machine.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

const [controller, source, target] = [1, 2, 3]

/** Leaves both brokers stopped. Only the target has the record 'moved'. */
async function restoreSource(cluster: SimulatedCluster): Promise<void> {
  await cluster.start()
  await cluster.createTopic('orders', 3)
  await cluster.reassign('orders', [source])
  await cluster.produce('orders', ['early'])
  await cluster.pass(500)
  const older = cluster.files(source)
  await cluster.produce('orders', ['moved'])
  const controlEntries = cluster.eventsOf(target, 'replica.voters').length
  await cluster.startReassignment('orders', [target])
  for (const id of [source, target]) cluster.net.cut(hostOf(id), hostOf(controller))
  await cluster.until(() => cluster.eventsOf(target, 'replica.voters').length >= controlEntries + 2)
  await cluster.stop()
  cluster.net.healAll()
  await cluster.setFiles(source, older)
  await cluster.pass(2000)
  await cluster.start(controller)
}

/** Whether an event names a directory that holds `text`, and the command that recovers it. */
function isKept(cluster: SimulatedCluster, text: string): boolean {
  const paths = [source, target].flatMap((id) =>
    [...cluster.files(id)].flatMap(([name, bytes]) =>
      bytes?.includes(text) ? [`${cluster.machine(id).dataDir}/${name}`] : [],
    ),
  )
  return cluster.events.some(
    ({ path, message }) =>
      message.includes('lograft log recover') && paths.some((one) => one.startsWith(`${String(path)}/`)),
  )
}

/** Holds up the target's report that the move is finished. */
async function contradictTarget(cluster: SimulatedCluster): Promise<void> {
  cluster.net.shape(hostOf(target), hostOf(controller), { delayMs: 200 })
  await cluster.start(target)
  cluster.net.cut(hostOf(target), hostOf(controller))
  await cluster.until(() => cluster.eventsOf(target, 'partition.diverged').length > 0)
}

interface Start {
  /** Starts both brokers, or the target if the source runs already. */
  readonly start: (cluster: SimulatedCluster) => Promise<void>
  /** The record of the history that gives way. Without one, the source accepts no record of its own. */
  readonly kept?: 'restored' | 'moved'
}

const starts: Record<string, Start> = {
  'both start together': { start: (cluster) => cluster.start(source, target) },
  'the source starts first': { start: (cluster) => cluster.start(target), kept: 'restored' },
  'the two cannot reach each other': {
    kept: 'restored',
    async start(cluster) {
      cluster.net.cut(hostOf(source), hostOf(target))
      await cluster.start(target)
    },
  },
  'the source contradicts the target': { start: contradictTarget, kept: 'moved' },
  'the report of the contradicted target finishes the move': {
    kept: 'moved',
    async start(cluster) {
      await contradictTarget(cluster)
      cluster.net.cut(hostOf(source), hostOf(target))
      cluster.net.heal(hostOf(target), hostOf(controller))
    },
  },
}

for (const [title, { start, kept }] of Object.entries(starts)) {
  void t.test(`one history continues, and the other is kept: ${title}`, (t) =>
    SimulatedCluster.run({ brokers: 3, controllers: 1 }, async (cluster) => {
      await restoreSource(cluster)
      if (kept !== undefined) {
        await cluster.start(source)
        await cluster.produce('orders', ['restored'])
      }
      await start(cluster)
      await cluster.pass(2000)
      cluster.net.healAll()
      await cluster.pass(15_000)
      t.equal(await cluster.leaderNamedBy(controller, 'orders'), target)
      t.strictSame(await cluster.consume('orders'), ['0 early', kept === 'moved' ? '1 restored' : '1 moved'])
      if (kept !== undefined) t.ok(isKept(cluster, kept), 'an event names the command that recovers it')
    }),
  )
}
