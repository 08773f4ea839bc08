/** Warns a user who deletes only the topic of a queue. */
import type { Admin } from '../../../client/client.ts'
import { configOfEach } from '../../../client/internal.ts'
import { queueConfig } from '../../protocol/queues.ts'
import { topicNameFault } from '../../protocol/topic-name.ts'
import { printWarning } from './terminal.ts'

/** If the check fails, nothing is printed, because the user may lack the permission to read topic configs. */
export async function warnOfQueues(admin: Admin, names: readonly string[]): Promise<void> {
  const marks = await admin.withCluster(
    (cluster) =>
      cluster.bestEffort((brief) =>
        configOfEach(brief, 'topic', [...new Set(names)].filter(isTopicName), queueConfig),
      ),
    'describeConfigs',
  )
  for (const [name, mark] of marks ?? [])
    if (mark === 'true')
      printWarning(
        `${name} is a queue: its group and its dead letters remain, and the next job creates an ordinary topic. \`lograft queue delete ${name}\` deletes the whole queue`,
      )
}

const isTopicName = (name: string): boolean => topicNameFault(name) === null
