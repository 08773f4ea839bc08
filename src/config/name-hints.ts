/** Suggests the name that a user has meant, in the options of the test kit and in declaration files. */
import { mostSimilar } from './settings.ts'

/** What other libraries call some options, in lower case. */
const otherNames: Readonly<Record<string, readonly string[]>> = {
  brokers: ['nodes', 'broker'],
  brokercount: ['nodes'],
  numbrokers: ['nodes'],
  replicas: ['replicationFactor', 'nodes'],
  nodeid: ['broker'],
  node: ['broker'],
  config: ['configs', 'settings'],
  configs: ['settings'],
  configentries: ['configs'],
  settings: ['configs'],
  numpartitions: ['partitions'],
  topic: ['topics', 'name'],
  groupid: ['group', 'groups'],
  groupids: ['groups'],
  logdir: ['dataDir'],
  schemaregistry: ['http'],
  registry: ['http'],
  registryport: ['httpPort'],
  schematype: ['type'],
  messages: ['records'],
  decode: ['encoding'],
  errorcode: ['error'],
  count: ['times'],
  limit: ['count'],
  delayms: ['ms'],
  ssl: ['tls', 'security'],
  tls: ['security'],
  not_leader_for_partition: ['NOT_LEADER_OR_FOLLOWER'],
  sasl: ['users', 'security'],
}

/** The end of a message about an unknown name. */
export function hintFor(name: string, known: readonly string[]): string {
  const plain = name.toLowerCase()
  const byLowerCase = new Map(known.map((one) => [one.toLowerCase(), one]))
  const nearest =
    (Object.hasOwn(otherNames, plain) ? otherNames[plain] : [])?.find((one) => known.includes(one)) ??
    byLowerCase.get(mostSimilar(plain, byLowerCase.keys()) ?? '')
  if (nearest !== undefined) return `did you mean '${nearest}'?`
  if (known.length === 0) return 'there are none'
  return `known are ${known.slice(0, 20).join(', ')}${known.length > 20 ? ', ...' : ''}`
}
