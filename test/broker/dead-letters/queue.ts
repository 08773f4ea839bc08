/** The share group 'workers' with the dead-letter topic 'dlq.jobs', in a cluster on virtual time. */
import {
  type Client,
  RejectRecord,
  type ShareConsumerOptions,
  type ShareHandler,
} from '../../../client/client.ts'
import type { SettingValues } from '../../support/settings.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

export const target = 'dlq.jobs'
export const topicConfig = 'errors.deadletterqueue.topic.name'
export const consent = { 'errors.deadletterqueue.group.enable': 'true' }
export const copying = { 'errors.deadletterqueue.copy.record.enable': 'true' }
export const headersOnly = { 'errors.deadletterqueue.copy.record.enable': 'false' }
export const reject = () => Promise.reject(new RejectRecord('bad'))

export class Queue {
  readonly cluster: SimulatedCluster
  readonly client: Client
  /** The acknowledgements that the broker has confirmed. */
  acknowledged = 0

  constructor(cluster: SimulatedCluster, client: Client) {
    this.cluster = cluster
    this.client = client
  }

  /** The topic 'jobs' exists, and the dead-letter topic does not. */
  static run(
    { brokers = 1, settings = {} }: { brokers?: number; settings?: SettingValues },
    scenario: (queue: Queue) => Promise<void>,
  ): Promise<void> {
    return SimulatedCluster.run(
      { brokers, settings: { 'offsets.topic.num.partitions': 1, ...settings } },
      async (cluster) => {
        await cluster.start()
        await cluster.createTopic('jobs', brokers)
        await cluster.withClient(async (client) => {
          const queue = new Queue(cluster, client)
          await queue.configure({ [topicConfig]: target })
          await scenario(queue)
        })
      },
    )
  }

  async configure(configs: Record<string, string | null>): Promise<void> {
    await this.client.admin().alterConfigs({ type: 'group', name: 'workers' }, configs)
  }

  async alterTopic(name: string, configs: Record<string, string>): Promise<void> {
    await this.client.admin().alterConfigs({ type: 'topic', name }, configs)
  }

  async createTarget(configs: Record<string, string> = {}): Promise<void> {
    await this.cluster.createTopic(target, this.cluster.ids.length, { ...consent, ...configs })
  }

  async send(count: number, value = 'job'): Promise<void> {
    await this.client.producer().sendAll(Array(count).fill({ topic: 'jobs', value }))
  }

  /** Starts a worker that ends with the client. */
  work(handler: ShareHandler = reject, options: Partial<ShareConsumerOptions> = {}) {
    const worker = this.client.shareConsumer({
      groupId: 'workers',
      topics: ['jobs'],
      from: 'beginning',
      retryDelayMs: 0,
      onAcknowledgement: ({ error }) => {
        if (error === null) this.acknowledged++
      },
      ...options,
    })
    void worker.run(handler)
    return worker
  }

  /** The sum over the brokers that run. */
  metric(name: 'written' | 'omittedCopies' | 'failedWrites'): number {
    return this.cluster.machines.reduce(
      (sum, { broker }) => sum + (broker?.figures().deadLetters?.[name] ?? 0),
      0,
    )
  }

  messages(kind: 'failed' | 'incomplete' | 'skipped'): string[] {
    return this.cluster.events
      .filter(({ event }) => event === `share.dead.letter.${kind}`)
      .map(({ message }) => message)
  }

  untilFailure(cause: RegExp): Promise<void> {
    return this.cluster.until(() => this.messages('failed').some((message) => cause.test(message)))
  }

  /** Waits until the brokers have written `count` dead letters, and returns those in the topic. */
  async letters(count: number) {
    await this.cluster.until(() => this.metric('written') >= count)
    const letters = []
    for await (const { partition, key, value, headers } of this.client.consumer({
      topics: [target],
      from: 'beginning',
      stopAtEnd: true,
    })) {
      letters.push({
        partition,
        source: Number(String(headers.find((header) => header.key === '__dlq.errors.offset')?.value)),
        content: `${key}=${value}`,
        headers: headers.map((header) => `${header.key}=${header.value}`),
      })
    }
    return letters.sort((a, b) => a.source - b.source)
  }

  async contents(count: number): Promise<string[]> {
    return (await this.letters(count)).map(({ content }) => content)
  }

  async sources(count: number): Promise<number[]> {
    return (await this.letters(count)).map(({ source }) => source)
  }
}
