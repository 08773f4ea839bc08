/** The part of `cluster status` that tells the user how to free space on brokers whose disks are full. */
import { Client, type ClientOptions } from '../../../client/client.ts'
import { describeFullBrokers, type FullBroker } from '../../operations/space/full-brokers.ts'
import type { ClusterFlags } from './contexts/cluster-choice.ts'
import { byteSize } from './format.ts'
import { print } from './terminal.ts'

/**
 * Reports what uses the disk space of the brokers in `nodeIds`, whose disks are full. The report suggests commands that
 * free space. Those commands repeat the user's connection flags, so that they reach the same cluster.
 */
export async function findFullBrokers(
  options: ClientOptions,
  nodeIds: readonly number[],
  { context, commandConfig, bootstrap }: ClusterFlags,
): Promise<FullBroker[]> {
  if (nodeIds.length === 0) return []
  const given = { '--context': context, '--command-config': commandConfig, '--bootstrap': bootstrap }
  const flags = Object.entries(given).flatMap(([flag, value]) => (value === undefined ? [] : [flag, value]))
  const client = new Client(options)
  try {
    return await describeFullBrokers(client, nodeIds, flags)
  } finally {
    await client.close()
  }
}

export async function printFullBrokers(brokers: readonly FullBroker[]): Promise<void> {
  for (const { nodeId, otherBytes, logBytes, firstStep, topics } of brokers) {
    if (otherBytes === null || logBytes === null) {
      await print(['', `broker ${nodeId} has not described its disk, so its largest topics are unknown`])
      continue
    }
    await print([
      '',
      `the disk of broker ${nodeId} holds ${byteSize(logBytes)} of topics and ${byteSize(otherBytes)} of other files, including its reserve`,
      ...(firstStep === null ? [] : [firstStep]),
      ...(topics.length === 0 ? [] : ['its largest topics:']),
      ...topics.flatMap(({ name, bytes, command, explanation }) => [
        `  ${name}, ${byteSize(bytes)}: ${explanation}`,
        ...(command === null ? [] : [`    ${command}`]),
      ]),
    ])
  }
}
