/** `lograft cluster transfer-leadership` */

import type { Admin, LeaderTransfer } from '../../../../client/client.ts'
import { partitionName, planTransfers, type TransferPlan } from '../../../../client/internal.ts'
import { nullIfRefused } from '../../../operations/errors.ts'
import type { BrokerVitals } from '../../../protocol/apis/describe-vitals.ts'
import { CommandError, UsageError } from '../errors.ts'
import { count } from '../format.ts'
import { print, printJson, printMessage, printTable } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

export interface TransferFlags extends ClientFlags {
  readonly to?: number
  readonly from?: number
}

export function runClusterTransferLeadership(
  topic: string | undefined,
  partition: number | undefined,
  flags: TransferFlags,
): Promise<void> {
  const { from, to = null } = flags
  if (topic === undefined) {
    if (from === undefined) {
      throw new UsageError('transfer-leadership needs a topic, a partition and --to, or else --from')
    }
    return withClient(flags, async (client) => {
      const admin = client.admin()
      const vitals = (await nullIfRefused(admin.describeVitals())) ?? []
      if (to !== from) checkSuccessor(vitals, to)
      return transfer(
        admin,
        planTransfers(await admin.listTopics({ internal: true }), from, to, vitals),
        flags,
      )
    })
  }
  if (partition === undefined) throw new UsageError(`transfer-leadership needs a partition of topic ${topic}`)
  if (from !== undefined) {
    throw new UsageError(
      '--from means all partitions that the broker leads, so it cannot be used with a topic',
    )
  }
  if (to === null) throw new UsageError('transfer-leadership needs --to')
  return withClient(flags, async (client) => {
    const admin = client.admin()
    checkSuccessor((await nullIfRefused(admin.describeVitals())) ?? [], to)
    const planned = await planTransfer(admin, topic, partition, to)
    return transfer(admin, { transfers: [planned], notTransferable: [] }, flags)
  })
}

/** @throws CommandError with the cluster's diagnosis of a sick broker that accepts no leadership */
function checkSuccessor(vitals: readonly BrokerVitals[], to: number | null): void {
  const successor = vitals.find(({ nodeId }) => nodeId === to)
  if (successor?.acceptsLeadership === false && successor.slowCause !== null)
    throw new CommandError(`broker ${to} cannot lead now: ${successor.explanation}`)
}

/** @throws CommandError when the broker cannot lead the partition */
async function planTransfer(admin: Admin, topic: string, index: number, to: number): Promise<LeaderTransfer> {
  const [described] = await admin.describeTopics([topic])
  const partition = described?.partitions[index]
  const name = partitionName({ topic, partition: index })
  if (partition === undefined) {
    throw new CommandError(
      `topic ${topic} has no partition ${index}: it has ${described?.partitions.length ?? 0}`,
    )
  }
  const { leader: from, replicas, inSync } = partition
  if (!replicas.includes(to)) {
    throw new CommandError(
      `broker ${to} cannot lead ${name}, because it has no replica of it. ` +
        `Choose one of ${replicas.join(', ')}, or first move the partition with lograft cluster reassign`,
    )
  }
  if (from < 0 && !inSync.includes(to)) {
    throw new CommandError(
      `${name} has no leader, and electing one requires a majority of its replicas (${replicas.join(', ')}). ` +
        'Start those that are down, and look for partition.offline and partition.quarantined in the events of the others',
    )
  }
  if (!inSync.includes(to)) {
    throw new CommandError(
      `broker ${to} is not in sync for ${name}: start it if it is down. If it runs and does not catch up, ` +
        'look for partition.offline and partition.quarantined in its events',
    )
  }
  return { topic, partition: index, from, to, replicas }
}

async function transfer(
  admin: Admin,
  { transfers, notTransferable }: TransferPlan,
  flags: TransferFlags,
): Promise<void> {
  await admin.transferLeadership(transfers)
  if (flags.json === true) {
    for (const { topic, partition, from, to } of transfers) {
      await printJson({ topic, partition, from: from < 0 ? null : from, to })
    }
  } else if (transfers.length === 0) await print('no leadership to transfer')
  else {
    await printTable(
      ['TOPIC', 'PARTITION', 'FROM', 'TO'],
      transfers.map(({ topic, partition, from, to }) => [topic, partition, from < 0 ? 'none' : from, to]),
    )
    if (transfers.every(({ from, to }) => from === to)) await print('the broker was the leader already')
  }
  if (notTransferable.length === 0) return
  for (const partition of notTransferable) {
    printMessage(`lograft: no other replica of ${partitionName(partition)} is in sync`)
  }
  throw new CommandError(
    `broker ${flags.from} still leads ${count(notTransferable.length, 'partition')}: ` +
      'start the brokers that have the other replicas, or reassign partitions with a single replica. ' +
      'Replicas on a broker that is stopping or out of disk space do not count',
  )
}
