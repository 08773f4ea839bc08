/**
 * The requests with which Kafka's management tools change topics, as their sources build them.
 * @source Kafbat UI: ReactiveAdminClient#incrementalAlterConfig, TopicsService#recreateTopic
 * @source Strimzi: BatchingTopicController
 * @source Mongey/terraform-provider-kafka: Client#UpdateTopic
 */
import { errorName } from '../../../src/base/error-codes.ts'
import { AlterConfigs } from '../../../src/protocol/apis/alter-configs.ts'
import { DescribeConfigs } from '../../../src/protocol/apis/describe-configs.ts'
import { IncrementalAlterConfigs } from '../../../src/protocol/apis/incremental-alter-configs.ts'
import type { NodeClient } from '../../support/node.ts'
import { topicType } from '../node-fixture.ts'

export type Configs = Record<string, string>

export interface Resource {
  readonly resourceType: number
  readonly resourceName: string
}

export const topicNamed = (resourceName: string): Resource => ({ resourceType: topicType, resourceName })

const topicSource = 1

/** Each change resolves with 'NONE', or with the name and message of the error. */
export class KafkaTools {
  readonly client: NodeClient

  constructor(client: NodeClient) {
    this.client = client
  }

  async describe(resource: Resource, configurationKeys: string[] | null = null) {
    const { results } = await this.client.ask(DescribeConfigs, {
      resources: [{ ...resource, configurationKeys }],
    })
    return results[0]?.configs ?? []
  }

  async all(topic: string): Promise<Configs> {
    return valuesOf(await this.describe(topicNamed(topic)))
  }

  async own(topic: string): Promise<Configs> {
    const entries = await this.describe(topicNamed(topic))
    return valuesOf(entries.filter(({ configSource }) => configSource === topicSource))
  }

  /** Sends AlterConfigs. */
  async replace(resource: Resource, values: Configs): Promise<string> {
    const configs = Object.entries(values).map(([name, value]) => ({ name, value }))
    const request = { resources: [{ ...resource, configs }], validateOnly: false }
    return outcomeOf((await this.client.ask(AlterConfigs, request)).responses)
  }

  /** Sends IncrementalAlterConfigs, in which null deletes a config. */
  async change(resource: Resource, values: Record<string, string | null>, operation = 0): Promise<string> {
    const configs = Object.entries(values).map(([name, value]) => ({
      name,
      value,
      configOperation: value === null ? 1 : operation,
    }))
    const request = { resources: [{ ...resource, configs }], validateOnly: false }
    return outcomeOf((await this.client.ask(IncrementalAlterConfigs, request)).responses)
  }

  /** The form has five fields, and shows a policy that it does not know as delete. Other configs are deleted. */
  async kafbatEdit(topic: string, edits: Configs): Promise<string> {
    const shown = await this.all(topic)
    const fields = ['retention.ms', 'retention.bytes', 'min.insync.replicas', 'max.message.bytes']
    const policy = shown['cleanup.policy'] ?? ''
    const form = {
      ...Object.fromEntries(fields.map((name) => [name, shown[name] ?? ''])),
      'cleanup.policy': policy.includes('compact') ? policy : 'delete',
      ...edits,
    }
    return await this.change(topicNamed(topic), { ...(await this.#deletions(topic)), ...form })
  }

  /** Deletes the topic, and creates it with every described config. */
  async kafbatRecreate(topic: string, topicId: string): Promise<string> {
    const configs = await this.all(topic)
    await this.client.deleteTopic({ name: null, topicId })
    return await this.client.createTopic(topic, 1, configs)
  }

  /** Sets the declared configs that differ, and deletes the topic's own that are not declared. */
  async strimziReconcile(topic: string, declared: Configs): Promise<string> {
    const present = await this.all(topic)
    const differing = Object.entries(declared).filter(([name, value]) => present[name] !== value)
    const undeclared = Object.entries(await this.#deletions(topic)).filter(([name]) => !(name in declared))
    return await this.change(topicNamed(topic), Object.fromEntries([...differing, ...undeclared]))
  }

  terraformApply(topic: string, declared: Configs): Promise<string> {
    return this.replace(topicNamed(topic), declared)
  }

  async #deletions(topic: string): Promise<Record<string, null>> {
    return Object.fromEntries(Object.keys(await this.own(topic)).map((name) => [name, null]))
  }
}

export function valuesOf(entries: readonly { name: string; value: string | null }[]): Configs {
  return Object.fromEntries(entries.flatMap(({ name, value }) => (value === null ? [] : [[name, value]])))
}

function outcomeOf([response]: readonly { errorCode: number; errorMessage: string | null }[]): string {
  return response?.errorCode === 0
    ? 'NONE'
    : `${errorName(response?.errorCode ?? -1)}: ${response?.errorMessage}`
}
