/** Workers of the group 'g' on the topic 'jobs'. */
import type { Acknowledgement, Client, ShareConsumerOptions, ShareHandler } from '../../../client/client.ts'
import { summary } from '../contract/share-groups.ts'

export function work(client: Client, handler: ShareHandler, options: Partial<ShareConsumerOptions> = {}) {
  const results: string[] = []
  const onAcknowledgement = (one: Acknowledgement) => results.push(summary(one))
  const worker = client.shareConsumer({
    groupId: 'g',
    topics: ['jobs'],
    from: 'beginning',
    onAcknowledgement,
    ...options,
  })
  return { worker, results, running: worker.run(handler) }
}

export const fail = () => Promise.reject(new Error('no luck'))
export const configure = (client: Client, backoffMs: number, limit = 5) =>
  client
    .admin()
    .alterConfigs(
      { type: 'group', name: 'g' },
      { 'lograft.share.backoff.ms': `${backoffMs}`, 'share.delivery.count.limit': `${limit}` },
    )
