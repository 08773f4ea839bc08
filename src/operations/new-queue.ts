/**
 * Guards a request for a new queue. `createQueue` itself also changes an existing queue, so that an application can
 * call it at every start.
 */
import { type Admin, KafkaError } from '../../client/client.ts'

/** @throws KafkaError TOPIC_ALREADY_EXISTS if a topic or a group has the name */
export async function checkQueueNameUnused(admin: Admin, name: string): Promise<void> {
  const refuse = (kind: string) =>
    new KafkaError('TOPIC_ALREADY_EXISTS', `a ${kind} named '${name}' exists already, and was not changed`, {
      advice: 'choose a different name, or change it with lograft queue create',
    })
  if (await exists(admin.describeTopics([name]), 'UNKNOWN_TOPIC_OR_PARTITION')) throw refuse('queue or topic')
  if (await exists(admin.describeGroup(name), 'GROUP_ID_NOT_FOUND')) throw refuse('group')
}

async function exists(description: Promise<unknown>, missing: KafkaError['code']): Promise<boolean> {
  try {
    await description
    return true
  } catch (error) {
    if (error instanceof KafkaError && error.code === missing) return false
    throw error
  }
}
