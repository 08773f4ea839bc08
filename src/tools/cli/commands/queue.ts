/** `lograft queue ...` */
import { count } from '../format.ts'
import { print, printJson } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

interface CreateFlags extends ClientFlags {
  readonly partitions?: number
  readonly replicationFactor?: number
  readonly attempts?: number
  readonly backoff?: number
  readonly maxSize?: number
  readonly deadLetterTopic?: string
}

export function runQueueCreate(name: string, flags: CreateFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const { isNew, partitions, replicationFactor, deadLetterTopic } = await client.admin().createQueue(name, {
      partitions: flags.partitions,
      replicationFactor: flags.replicationFactor,
      attempts: flags.attempts,
      backoffMs: flags.backoff,
      bytesMax: flags.maxSize,
      deadLetterTopic: flags.deadLetterTopic,
    })
    if (flags.json === true)
      return printJson({ queue: name, partitions, replicationFactor, deadLetterTopic, created: isNew })
    return print(
      `queue ${name} ${isNew ? 'created' : 'already exists'}: ${count(partitions, 'partition')}, ` +
        `replication factor ${replicationFactor}, dead letters in ${deadLetterTopic}`,
    )
  })
}
