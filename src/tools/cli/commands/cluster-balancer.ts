/** `lograft cluster balancer` */
import type { BalancerDescription } from '../../../../client/client.ts'
import { UsageError } from '../errors.ts'
import { count } from '../format.ts'
import { print, printJson, printTable } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

export interface BalancerFlags extends ClientFlags {
  readonly enable?: boolean
  readonly disable?: boolean
}

export function runClusterBalancer(flags: BalancerFlags): Promise<void> {
  const { enable = false, disable = false } = flags
  if (enable && disable) throw new UsageError('--enable and --disable cannot be used together')
  return withClient(flags, async (client) => {
    const admin = client.admin()
    if (enable || disable) {
      await admin.alterConfigs({ type: 'broker', name: '' }, { 'lograft.balancer.enable': String(enable) })
      return flags.json === true
        ? printJson({ isEnabled: enable })
        : print(`the balancer is ${enable ? 'on' : 'off'}`)
    }
    const balancer = await admin.describeBalancer()
    return flags.json === true ? printJson(balancer) : printBalancer(balancer)
  })
}

async function printBalancer(balancer: BalancerDescription): Promise<void> {
  const { state, explanation, brokers, moves, waiting, sharingHost } = balancer
  await print([`balancer ${state}: ${explanation}`, ''])
  await printTable(
    ['BROKER', 'HOST', 'STATE', 'REPLICAS', 'DISK'],
    brokers.map(({ nodeId, hostName, presence, isDraining, replicas, diskPercent }) => [
      nodeId,
      hostName ?? '-',
      isDraining ? `${presence}, ${replicas === 0 ? 'drained' : 'draining'}` : presence,
      replicas,
      diskPercent === null ? '-' : `${diskPercent} %`,
    ]),
  )
  if (moves.length > 0) {
    await print(['', 'moves in progress'])
    await printTable(
      ['TOPIC', 'PARTITION', 'FROM', 'TO', 'REASON'],
      moves.map(({ topic, partition, from, to, reason }) => [
        topic,
        partition,
        from.join(),
        to.join(),
        reason,
      ]),
    )
  }
  if (waiting > 0) await print(['', `${count(waiting, 'more move')} planned`])
  if (sharingHost > 0)
    await print([
      '',
      `${count(sharingHost, 'partition')} with two replicas on one host: see lograft cluster status`,
    ])
}
