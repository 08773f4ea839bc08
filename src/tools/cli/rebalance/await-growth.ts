/** Lets topics grow to three replicas before a rebalance, whose plan the moves of that growth would invalidate. */
import type { Admin, BalancerDescription, BalancerMove } from '../../../../client/client.ts'
import { availableLogDirs, nullWithoutBalancer, partitionName } from '../../../../client/internal.ts'
import { TaskScope } from '../../../io/task-scope.ts'
import type { Clock } from '../../../io/world.ts'
import { addedBy } from '../../../planner/plan.ts'
import { CommandError } from '../errors.ts'
import { count, duration } from '../format.ts'

const pollMs = 500

/** A dry run does not wait. `stallTimeout` is in seconds. @throws CommandError, KafkaError */
export async function describeAfterGrowth(
  admin: Admin,
  clock: Pick<Clock, 'monotonic' | 'setTimer'>,
  { dryRun = false, stallTimeout }: { readonly dryRun?: boolean; readonly stallTimeout: number },
  warn: (message: string) => void,
): Promise<BalancerDescription | null> {
  const scope = new TaskScope(clock)
  let last: { readonly progress: string; readonly atMs: number } | null = null
  for (;;) {
    const balancer = await nullWithoutBalancer(admin.describeBalancer())
    const growing = balancer?.shortTopics.filter(({ growth }) => growth === 'growing').length ?? 0
    if (balancer === null || growing === 0) return balancer
    const consequence = dryRun ? 'this plan will change' : 'the rebalance begins afterwards'
    if (last === null)
      warn(`the cluster is raising ${count(growing, 'topic')} to three replicas, so ${consequence}`)
    if (dryRun) return balancer
    const progress = JSON.stringify([growing, await copiedBy(admin, balancer.moves)])
    if (last === null || progress !== last.progress) last = { progress, atMs: clock.monotonic() }
    const idleMs = clock.monotonic() - last.atMs
    if (idleMs >= stallTimeout * 1000) {
      throw new CommandError(
        `no progress for ${duration(idleMs)} (waiting for ${count(growing, 'topic')} to grow): ` +
          'check the brokers with lograft cluster status, and run this command again',
      )
    }
    await scope.sleep(pollMs)
  }
}

/** The new replicas of the moves, with their sizes. */
async function copiedBy(admin: Admin, moves: readonly BalancerMove[]) {
  const moving = new Set(moves.map(partitionName))
  const dirs = await admin.withCluster((cluster) => availableLogDirs(cluster, moves.flatMap(addedBy)))
  return dirs.map(({ partitions }) => partitions.filter((one) => moving.has(partitionName(one))))
}
