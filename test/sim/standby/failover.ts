/** The failover drill on two simulated clusters, with faults in both and on the paths of `migrate --follow`. */
import { isDeepStrictEqual } from 'node:util'
import { Client } from '../../../client/client.ts'
import { Cluster, settingsOf } from '../../../client/internal.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { describeCopies, requestPromotion } from '../../../src/tools/cli/copies.ts'
import { Migration } from '../../../src/tools/migrate/migration.ts'
import { NameSelection } from '../../../src/tools/migrate/selection.ts'
import { Side } from '../../../src/tools/migrate/side.ts'
import { MigrationRefused, migrationSettings } from '../../../src/tools/migrate/target-state.ts'
import { hostOf, port } from '../../support/machine.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import {
  clearOut,
  contentOf,
  goLive,
  jobOffset,
  prepare,
  runJob,
  skippedInputs,
} from '../../tools/migrate/drill.ts'

const settings = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
}
const copierHost = 'copier'

/** Resolves with the violations. */
export function simulateFailover(seed: number): Promise<string[]> {
  return SimulatedCluster.run({ brokers: 3, seed, settings }, async (primary) => {
    const standby = primary.another({ brokers: 3, seed: seed + 1_000_000, settings })
    const random = new SeededRandom(seed).fork('faults')
    const violations: string[] = []
    await Promise.all([primary.start(), standby.start()])
    await primary.withClient(prepare)
    let copier = follow(primary, standby)
    await primary.pass(2000)
    const application = new Client(primary.clientOptions())
    const job = Promise.allSettled([runJob(application, () => primary.pass(100))])
    for (let round = 0; round < 3; round++) {
      const heal = injectFault(random.below(2) === 0 ? primary : standby, random)
      await primary.pass(200 + random.below(2000))
      await heal()
      if (random.below(3) > 0) continue
      copier.kill()
      copier = follow(primary, standby)
    }
    const reached = await jobOffset(application)
    await standby.withClient((client) => standby.until(async () => (await jobOffset(client)) > reached))

    // The primary dies while an open transaction holds back the copy of some outputs.
    if (seed % 2 === 0)
      await application
        .producer({ transactionalId: 'stuck' })
        .transaction()
        .send({ topic: 'outputs', value: 'open' })
    await primary.pass(1500)
    const heal = injectFault(standby, random)
    await primary.pass(random.below(2000))
    for (const machine of primary.machines) machine.losePower()
    await application.close({ timeoutMs: 0 })
    await job
    await primary.pass(random.below(500))
    // The command must not hear of the promotion before it has something to write.
    copier.freezeReports()
    const promotion = standby.withClient((client) =>
      client
        .admin()
        .withCluster((cluster) =>
          requestPromotion(cluster, { topics: [], isEverything: true, isUndo: false }),
        ),
    )
    await Promise.all([promotion, standby.pass(random.below(4000)).then(heal)])
    await standby.untilInSync()
    await standby.pass(1000)
    await standby.withClient(goLive)
    await standby.pass(1000)
    const skipped = await standby.withClient(skippedInputs)
    if (skipped.length > 0) violations.push(`skipped-work: the inputs ${skipped.join()} have no output`)
    const before = await standby.withClient(contentOf)

    await primary.start()
    await primary.withClient(clearOut)
    await primary.pass(15_000)
    copier.thawReports()
    for (const { ended } of [copier, follow(primary, standby)])
      if (!((await ended) instanceof MigrationRefused))
        violations.push('not-refused: a migration has ended otherwise')
    const after = await standby.withClient(contentOf)
    if (!isDeepStrictEqual(before, after))
      violations.push(`changed-after-promotion: ${JSON.stringify(before)} became ${JSON.stringify(after)}`)
    const copies = await standby.withClient((client) => client.admin().withCluster(describeCopies))
    if (copies.some(({ state }) => state !== 'promoted'))
      violations.push('not-promoted: a topic is still a copy')
    for (const { stack } of [...primary.events, ...standby.events])
      if (typeof stack === 'string') violations.push(`uncaught: ${stack}`)
    return violations
  })
}

/** Disturbs one broker, and returns the function that ends the fault. */
function injectFault(cluster: SimulatedCluster, random: SeededRandom): () => Promise<unknown> {
  const machine = cluster.machine(1 + random.below(3))
  const cutFrom = (hosts: readonly string[]) => {
    for (const host of hosts.filter((other) => other !== machine.host)) {
      cluster.net.cut(host, machine.host)
      cluster.net.cut(machine.host, host)
    }
    return async () => cluster.net.healAll()
  }
  switch (random.below(5)) {
    case 0:
      machine.kill()
      return () => machine.serve()
    case 1:
      machine.losePower()
      return () => machine.serve()
    case 2:
      machine.pause()
      return async () => machine.resume()
    case 3:
      return cutFrom(cluster.ids.map(hostOf))
    default:
      return cutFrom([copierHost])
  }
}

/** Runs `migrate --follow --read-only`. */
function follow(primary: SimulatedCluster, standby: SimulatedCluster) {
  const controller = new AbortController()
  const { signal } = controller
  const settingsFor = (cluster: SimulatedCluster) =>
    settingsOf({
      ...cluster.clientOptions(cluster.ids, copierHost),
      bootstrap: cluster.ids.map((id) => `${hostOf(id)}:${port}`),
      requestTimeoutMs: 3000,
    })
  const topics = new NameSelection()
  const from = new Cluster(settingsFor(primary))
  const to = new Cluster(migrationSettings(from.settings, settingsFor(standby), topics))
  const sideOf = (name: 'source' | 'target', cluster: Cluster) =>
    new Side({ name, cluster, registry: null, signal, explain: ({ message }) => message })
  const target = sideOf('target', to)
  const migration = new Migration({
    source: sideOf('source', from),
    target,
    topics,
    groups: new NameSelection(),
    omitsSchemas: true,
    copiesAcls: true,
    isReadOnly: true,
    replicationFactor: undefined,
    followIntervalMs: 1000,
    signal,
    report: async () => {},
  })
  const kill = (): void => {
    controller.abort()
    from.close()
    to.close()
  }
  return {
    kill,
    ended: migration
      .follow()
      .catch((error: unknown) => error)
      .finally(kill),
    // Without an id, the command sends no reports. Its connections still name the migration.
    freezeReports: () => Object.defineProperty(target, 'migrationId', { value: null, configurable: true }),
    thawReports: () => Reflect.deleteProperty(target, 'migrationId'),
  }
}
