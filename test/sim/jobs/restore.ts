/**
 * Replaces the phases after the faults in a run that restores a queue:
 *
 *     1  copy      a backup or the snapshots of all disks are taken under load, and the work continues
 *     2  restore   all brokers lose their power and return with the copy, and the clients restart
 *     3  checks    the group finishes what was unfinished in the copy, and the new jobs, which reuse offsets
 */
import { copyDirectory } from '../../../src/testkit/embedded/directory-copy.ts'
import { SimDisk } from '../../../src/testkit/world/sim-disk.ts'
import { createBackup } from '../../../src/tools/backup/create/create.ts'
import type { BackupProgress } from '../../../src/tools/backup/progress.ts'
import { restoreBackup } from '../../../src/tools/backup/restore/restore.ts'
import { hostOf, peerPort, port } from '../../support/machine.ts'
import { install } from '../accidents/accident.ts'
import { sleep } from '../context.ts'
import type { DisasterOptions } from '../disaster/disaster.ts'
import { shuffled } from '../faults.ts'
import { deadLetterTopic } from '../groups/plans.ts'
import type { QueueWorkload } from '../groups/queue.ts'
import { resolveDoubts } from '../life-cycle/on-call.ts'
import { clientOf, transportOf } from '../workloads/producers.ts'
import type { RestorePlan } from './plan.ts'

/** The cluster has all that was committed before `earliestMs`, and nothing from after `latestMs`. Both are monotonic. */
export interface Rollback {
  readonly from: RestorePlan['from']
  readonly earliestMs: number
  readonly latestMs: number
}

type RestoreOptions = Omit<DisasterOptions, 'ledger'>
/** Writes a copy to the disks of the stopped brokers. */
type PutBack = () => Promise<void>

/** How long the clients work between two steps. */
const workMs = 800

/** @param clients those that are running */
export async function restoreQueue(
  options: RestoreOptions,
  plan: RestorePlan,
  queue: QueueWorkload,
  clients: readonly Promise<void>[],
): Promise<void> {
  const { context, cluster, injector, phases } = options
  const { clock, recorder } = context
  cluster.healNet()
  cluster.store?.heal()
  await phases.allServe()
  await resolveDoubts(options)
  await phases.eventually('the replaced disk', () => injector.replacer.notRestored())
  await phases.settle()
  // While their topic refuses dead letters, failed jobs pile up, so that the copy has some that are not yet archived.
  if (context.random.fork('refusal').chance(0.6)) await allowDeadLetters(options, false)
  await sleep(context, workMs)
  const earliestMs = clock.monotonic()
  recorder.trace(`taking the ${plan.from}`)
  const putBack = await (plan.from === 'backup' ? takeBackup(options) : takeSnapshots(options, plan.skewMs))
  const latestMs = clock.monotonic()
  await sleep(context, workMs)

  context.isStopping = true
  await Promise.all(clients)
  for (const machine of cluster.machines) await injector.bringDown(machine, 'losePower')
  recorder.trace(`restoring the ${plan.from}`)
  await putBack()
  cluster.stateChecker.isRolledBack = true
  if (plan.from === 'backup') cluster.stateChecker.disks.backupRestored()
  queue.rollBack({ from: plan.from, earliestMs, latestMs })
  for (const machine of cluster.machines) void injector.bringUp(machine)
  await phases.allServe()

  context.isStopping = false
  const producers = queue.startProducers()
  await allowDeadLetters(options, true)
  await sleep(context, 2 * workMs)
  context.isStopping = true
  await Promise.all(producers)
  await phases.eventually('queue', () => queue.check(), queue.checkTimeoutMs)
  await phases.checkReplicas([queue])
}

async function allowDeadLetters({ context, phases }: RestoreOptions, isAllowed: boolean): Promise<void> {
  const client = clientOf(context, 'configurer of the dead letters')
  const configs = { 'errors.deadletterqueue.group.enable': String(isAllowed) }
  const alter = () => client.admin().alterConfigs({ type: 'topic', name: deadLetterTopic }, configs)
  await phases.eventually('the config of the dead letters', () => alter().then(() => null, String))
  await client.close({ timeoutMs: 500 })
}

async function takeSnapshots({ context, cluster }: RestoreOptions, skewMs: number): Promise<PutBack> {
  const steps: PutBack[] = []
  for (const machine of shuffled(cluster.machines, context.random.fork('snapshots'))) {
    if (steps.length > 0 && skewMs > 0) await sleep(context, skewMs)
    const files = copyDirectory(machine.mount, machine.dataDir)
    steps.push(() => install(machine, files))
  }
  return async () => {
    for (const step of steps) await step()
  }
}

/** The first broker gets the backup, and the others join it with empty disks (docs/backup.md). */
async function takeBackup({ context, cluster }: RestoreOptions): Promise<PutBack> {
  const { clock, plan, recorder } = context
  const world = { clock, disk: new SimDisk({ clock }).mount(), random: context.random.fork('backup') }
  const progress: BackupProgress = {
    begin: async () => {},
    advance() {},
    warn: (text) => recorder.trace(text),
  }
  const backup = { world, path: '/backups', progress }
  const bootstrap = plan.brokers.map((id) => `${hostOf(id)}:${port}`)
  await createBackup({
    ...backup,
    client: { bootstrap, transport: transportOf(context, 'backup') },
  })
  return async () => {
    const voters = plan.voters.map((id) => ({ id, host: hostOf(id), port: peerPort }))
    await restoreBackup({ ...backup, dataDir: '/restored', nodeId: 1, voters })
    for (const machine of cluster.machines) machine.wipeDisk()
    await install(cluster.machine(1), copyDirectory(world.disk, '/restored'))
  }
}
