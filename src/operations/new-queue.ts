/**
 * Guards a request for a new queue. `createQueue` itself also changes an existing queue, so that an application can
 * call it at every start.
 */
import { type Admin, KafkaError } from '../../client/client.ts'
import { unless } from '../../client/internal.ts'

/** @throws KafkaError TOPIC_ALREADY_EXISTS if a topic or a group has the name */
export async function checkQueueNameUnused(admin: Admin, name: string): Promise<void> {
  const refuse = (kind: string) =>
    new KafkaError('TOPIC_ALREADY_EXISTS', `a ${kind} named '${name}' exists already, and was not changed`, {
      advice: 'choose a different name, or change it with lograft queue create',
    })
  if (await unless('UNKNOWN_TOPIC_OR_PARTITION', admin.describeTopics([name]))) throw refuse('queue or topic')
  if (await unless('GROUP_ID_NOT_FOUND', admin.describeGroup(name))) throw refuse('group')
}
