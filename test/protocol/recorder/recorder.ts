/** Records golden bytes with other implementations of the protocol; see golden/README.md. */
import { execFileSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { isDeepStrictEqual } from 'node:util'
import { kafkaJars, nextKafkaJars, patienceMs, shortRunFlags } from '../../support/java.ts'
import { PYTHON } from '../../wire/clients.ts'
import { apiByKey } from '../apis.ts'
import { fileOf, type Golden, nameOf, ownApisFrom } from '../golden.ts'
import { type Definition, isInRange, sampleOf } from './samples.ts'

type Message = Omit<Golden, 'bytes'>
type Slot = Pick<Golden, 'file' | 'direction' | 'version'>

const directory = fileURLToPath(new URL('./', import.meta.url))

/** Every version and direction that lograft serves of Kafka's APIs. */
export const servedSlots: readonly Slot[] = [...apiByKey.values()]
  .filter(({ key }) => key < ownApisFrom)
  .flatMap(({ name, min, max }) =>
    (['request', 'response'] as const).flatMap((direction) =>
      Array.from({ length: max - min + 1 }, (_, i) => ({ file: fileOf(name), direction, version: min + i })),
    ),
  )

/** Kafka's name of a message, such as ListOffsetsRequest. */
const typeOf = ({ file, direction }: Slot): string =>
  nameOf(file) + { request: 'Request', response: 'Response', value: '' }[direction]

/** Encodes the values of `known` again, and adds samples for the `slots` that have none. */
export function record(known: readonly Message[], slots: readonly Slot[]): Golden[] {
  const types = [...new Set([...known, ...slots].map(typeOf))]
  const definitions = runJava<Record<string, Definition>>('Definitions.java', types)
  const isInKafka = (slot: Slot): boolean => isInRange(slot.version, definitions[typeOf(slot)]?.validVersions)
  const keyOf = (slot: Slot): string => `${typeOf(slot)} v${slot.version}`
  const filled = new Set(known.map(keyOf))
  const added = slots
    .filter((slot) => !filled.has(keyOf(slot)))
    .flatMap((slot) => {
      const definition = definitions[typeOf(slot)]
      if (definition !== undefined && isInKafka(slot)) return samplesFor(slot, definition)
      throw new Error(`the kafka-clients of test/install/kafka-next.pom.xml has no ${keyOf(slot)}`)
    })

  const messages = [...known, ...added]
  const removed = messages.filter((message) => !isInKafka(message)).map(inputOf)
  const ofPython = removed.length === 0 ? [] : run<string[]>(PYTHON, ['encode.py'], removed)
  const ofKafka = runJava<string[]>('Encode.java', messages.filter(isInKafka).map(inputOf))
  return messages.map((message) => {
    const hex = (isInKafka(message) ? ofKafka : ofPython).shift() as string
    return { ...message, bytes: Buffer.from(hex, 'hex') }
  })
}

function samplesFor(slot: Slot, definition: Definition): Message[] {
  const sample = (variant: 'filled' | 'null'): Message =>
    renamed({ ...slot, variant, json: sampleOf(definition, slot.version, variant) }, 'kafka', 'lograft')
  const [filled, withNulls] = [sample('filled'), sample('null')]
  const samples = isDeepStrictEqual(filled.json, withNulls.json) ? [filled] : [filled, withNulls]
  return [...samples, { ...slot, variant: 'default', json: null }]
}

function inputOf(message: Message) {
  return { type: typeOf(message), version: message.version, json: renamed(message, 'lograft', 'kafka').json }
}

/** The top-level fields that Kafka has renamed, and that keep their earlier names in lograft. */
const renames = [
  { type: 'TxnOffsetCommitRequest', kafka: 'generationIdOrMemberEpoch', lograft: 'generationId' },
]

function renamed(message: Message, from: 'kafka' | 'lograft', to: 'kafka' | 'lograft'): Message {
  if (message.json === null) return message
  const own = renames.filter(({ type }) => type === typeOf(message))
  const fields = Object.entries(message.json).map(([name, value]) => [
    own.find((one) => one[from] === name)?.[to] ?? name,
    value,
  ])
  return { ...message, json: Object.fromEntries(fields) }
}

/** The newest kafka-clients comes first on the class path. The broker's jars only add Jackson. */
function runJava<Output>(file: string, input: unknown): Output {
  return run(
    'java',
    [...shortRunFlags, '-cp', `${nextKafkaJars.classPath}:${kafkaJars.classPath}`, file],
    input,
  )
}

function run<Output>(program: string, args: readonly string[], input: unknown): Output {
  const options = { cwd: directory, input: JSON.stringify(input), timeout: patienceMs, maxBuffer: 2 ** 26 }
  return JSON.parse(execFileSync(program, args, { ...options, stdio: 'pipe', encoding: 'utf8' }))
}
