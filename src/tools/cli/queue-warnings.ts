/** A job queue consists of a topic and a share group. This file warns a user who deletes only one of the two. */
import type { Admin } from '../../../client/client.ts'
import { configOfEach } from '../../../client/internal.ts'
import { queueConfig } from '../../protocol/queues.ts'
import { topicNameFault } from '../../protocol/topic-name.ts'
import { printWarning } from './terminal.ts'

const consequences = {
  group: 'without its progress, all jobs that its topic still has run again, also the finished ones',
  topic: 'its group and its dead letters remain, and the next job creates an ordinary topic',
}

/**
 * Prints a warning for each topic or group in `names` that is part of a job queue. If the check fails, nothing is
 * printed, because the user may lack the permission to read topic configs.
 */
export async function warnOfQueues(
  admin: Admin,
  part: keyof typeof consequences,
  names: readonly string[],
): Promise<void> {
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
        `${name} is a queue: ${consequences[part]}. \`lograft queue delete ${name}\` deletes the whole queue`,
      )
}

const isTopicName = (name: string): boolean => topicNameFault(name) === null
