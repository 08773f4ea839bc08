/** Asks a broker, Apache Kafka or this one, whether it accepts values of settings. Nothing is changed. */
import { errorName } from '../../src/base/error-codes.ts'
import { AlterConfigs } from '../../src/protocol/apis/alter-configs.ts'
import { CreateTopics } from '../../src/protocol/apis/create-topics.ts'
import { IncrementalAlterConfigs } from '../../src/protocol/apis/incremental-alter-configs.ts'
import type { AnyApi, RequestInput, ResponseOf } from '../../src/protocol/notation.ts'

export type Ask = <A extends AnyApi>(api: A, request: RequestInput<A>) => Promise<ResponseOf<A>>

/** kafka-verdicts.json. A verdict is a letter for each value: + accepted, c INVALID_CONFIG, r INVALID_REQUEST, ? another error. */
export interface RecordedVerdicts {
  readonly source: string
  /** By the name that `values` of a setting refers to. */
  readonly values: Readonly<Record<string, readonly string[]>>
  readonly settings: readonly RecordedSetting[]
}

export interface RecordedSetting {
  readonly name: string
  /** The name of a list of values, or Kafka's own value of a setting that only Kafka has. */
  readonly values: string | readonly string[]
  readonly verdicts: Partial<Readonly<Record<Way, string>>>
}

export const verdictsFile = new URL('../fixtures/kafka-verdicts.json', import.meta.url)

/** The topic that has to exist. */
export const probedTopic = 'probed'

const resource = {
  topic: { resourceType: 2, resourceName: probedTopic },
  broker: { resourceType: 4, resourceName: '1' },
  cluster: { resourceType: 4, resourceName: '' },
}

type Probe = (ask: Ask, name: string, value: string) => Promise<number | undefined>

const create: Probe = async (ask, name, value) => {
  const topic = {
    name: 'new',
    numPartitions: 1,
    replicationFactor: 1,
    assignments: [],
    configs: [{ name, value }],
  }
  return (await ask(CreateTopics, { topics: [topic], timeoutMs: 30_000, validateOnly: true })).topics[0]
    ?.errorCode
}

const alter =
  (of: keyof typeof resource): Probe =>
  async (ask, name, value) => {
    const resources = [{ ...resource[of], configs: [{ name, value }] }]
    return (await ask(AlterConfigs, { resources, validateOnly: true })).responses[0]?.errorCode
  }

const incremental =
  (of: keyof typeof resource): Probe =>
  async (ask, name, value) => {
    const resources = [{ ...resource[of], configs: [{ name, value, configOperation: 0 }] }]
    return (await ask(IncrementalAlterConfigs, { resources, validateOnly: true })).responses[0]?.errorCode
  }

const probes = {
  'topic CreateTopics': create,
  'topic AlterConfigs': alter('topic'),
  'topic IncrementalAlterConfigs': incremental('topic'),
  'broker AlterConfigs': alter('broker'),
  'cluster IncrementalAlterConfigs': incremental('cluster'),
}

export type RequestWay = keyof typeof probes
export type Way = RequestWay | 'startup'
export const requestWays = Object.keys(probes) as RequestWay[]

const letters: Readonly<Record<string, string>> = { NONE: '+', INVALID_CONFIG: 'c', INVALID_REQUEST: 'r' }

export async function verdictsOf(
  ask: Ask,
  way: RequestWay,
  name: string,
  values: readonly string[],
): Promise<string> {
  let verdicts = ''
  for (const value of values)
    verdicts += letters[errorName((await probes[way](ask, name, value)) ?? -1)] ?? '?'
  return verdicts
}
