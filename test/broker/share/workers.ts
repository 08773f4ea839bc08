/** Consumers that read the topic 'jobs' up to a record, and return what they got. */
import type { Client } from '../../../client/client.ts'

/** Accepts the records in the share group 'workers'. */
export async function workUntil(client: Client, last: string): Promise<string[]> {
  const handled: string[] = []
  const worker = client.shareConsumer({
    groupId: 'workers',
    discardFailed: true,
    topics: ['jobs'],
    from: 'beginning',
  })
  await new Promise<void>((resolve, reject) => {
    const running = worker.run(({ value }) => {
      handled.push(String(value))
      if (String(value) === last) resolve()
    })
    running.catch(reject)
  })
  await worker.close()
  return handled
}

/** Reads to the end in the group 'readers', which uses the consumer protocol, and commits. */
export async function readAll(client: Client): Promise<string[]> {
  const options = {
    groupId: 'readers',
    groupProtocol: 'consumer',
    from: 'beginning',
    stopAtEnd: true,
  } as const
  const consumer = client.consumer({ topics: ['jobs'], ...options })
  const read: string[] = []
  for await (const { value } of consumer) read.push(String(value))
  await consumer.close()
  return read
}
