/** Workers of the group 'g' on the topic 'jobs'. */
import { defaultTransport, type Stream, type Transport } from '../../../client/base/transport.ts'
import type { Acknowledgement, Client, JobHandler, ShareConsumerOptions } from '../../../client/client.ts'
import { ApiVersions } from '../../../src/protocol/apis/api-versions.ts'
import { ShareFetch } from '../../../src/protocol/apis/share-fetch.ts'
import { levelFeatureName } from '../../../src/protocol/apis/update-features.ts'
import { summary } from '../contract/share-groups.ts'
import { Interceptor } from '../interceptor.ts'
import type { Stage } from '../simulated.ts'

export function work(client: Client, handler: JobHandler, options: Partial<ShareConsumerOptions> = {}) {
  const results: string[] = []
  const onAcknowledgement = (one: Acknowledgement) => results.push(summary(one))
  const worker = client.shareConsumer({
    groupId: 'g',
    topics: ['jobs'],
    from: 'beginning',
    discardFailed: options.deadLetter === undefined,
    onAcknowledgement,
    ...options,
  })
  return { worker, results, running: worker.run(handler) }
}

/**
 * Returns a client, its transport and two functions. `reset` destroys the client's connections. `crash` simulates a
 * crash of the client, without notifying the brokers.
 */
export function fragile({ connect }: Stage) {
  const base = defaultTransport()
  const streams: Stream[] = []
  let isCut = false
  const transport: Transport = {
    ...base,
    net: {
      async connect(options) {
        if (isCut) await new Promise(() => {})
        const stream = await base.net.connect(options)
        const write = stream.write.bind(stream)
        stream.write = (buffers) => isCut || write(buffers)
        streams.push(stream)
        return stream
      },
    },
  }
  const client = connect('worker', { transport })
  const reset = (): void => {
    for (const stream of streams.splice(0)) stream.destroy()
  }
  const crash = (): void => {
    isCut = true
    reset()
    void client.close({ timeoutMs: 0 }).catch(() => {})
  }
  return { client, transport, reset, crash }
}

/** Hides that the broker is lograft, and drops the request for leases, which Kafka ignores. */
export function withoutLeases(): Interceptor {
  const interceptor = new Interceptor()
  interceptor.on(ApiVersions, async (_, forward) => {
    const response = await forward()
    const isKafkas = ({ name }: { name: string }) => name !== levelFeatureName
    return {
      ...response,
      supportedFeatures: response.supportedFeatures.filter(isKafkas),
      finalizedFeatures: response.finalizedFeatures.filter(isKafkas),
    }
  })
  interceptor.on(ShareFetch, (request, forward) => forward({ ...request, wantsLeases: false }))
  return interceptor
}

export const fail = () => Promise.reject(new Error('no luck'))
export const configure = (client: Client, backoffMs: number, limit = 5) =>
  client
    .admin()
    .alterConfigs(
      { type: 'group', name: 'g' },
      { 'lograft.share.backoff.ms': `${backoffMs}`, 'share.delivery.count.limit': `${limit}` },
    )
