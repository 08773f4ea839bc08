// @slow
/** Every setting of Apache Kafka, over boundary values and number formats, against what record-kafka-verdicts.ts has recorded. */
import { readFileSync } from 'node:fs'
import t from 'tap'
import { Refused } from '../../src/base/errors.ts'
import { Settings } from '../../src/config/settings.ts'
import { Node } from '../support/node.ts'
import { probedTopic, type RecordedVerdicts, verdictsFile, verdictsOf, type Way } from './verdicts.ts'

const recorded = JSON.parse(readFileSync(verdictsFile, 'utf8')) as RecordedVerdicts

interface Difference {
  /** The text that describes this difference in docs/reference/kafka-differences.md. */
  readonly documented: string
  readonly setting: RegExp
  /** What this broker does, unlike Kafka. */
  readonly here: 'accepted' | 'refused'
  readonly value?: (value: string) => boolean
  readonly way?: RegExp
}

const within = (min: number, max: number) => (value: string) => Number(value) >= min && Number(value) <= max

const differences: readonly Difference[] = [
  {
    documented: 'choices in any letter case',
    setting: /(type|policy)$/,
    way: /startup/,
    here: 'accepted',
    value: (value) => /^(gzip|delete|createtime)$/i.test(value),
  },
  {
    documented: 'whole numbers beyond 2^63-1',
    setting: /./,
    here: 'accepted',
    value: (value) => value === String(2n ** 63n),
  },
  {
    documented: '`log.retention.hours`',
    setting: /\.(hours|minutes)$/,
    here: 'accepted',
    value: (value) => !within(-(2 ** 31), 2 ** 31 - 1)(value),
  },
  {
    documented: '`segment.bytes`',
    setting: /segment\.bytes$/,
    here: 'accepted',
    value: within(1024, 2 ** 20 - 1),
  },
  { documented: '`compression.gzip.level=0`', setting: /gzip\.level/, here: 'accepted', value: within(0, 0) },
  {
    documented: '`cleanup.policy=delete,`',
    setting: /cleanup\.policy/,
    here: 'accepted',
    value: (value) => value === 'delete,',
  },
  {
    documented: '`connections.max.idle.ms`',
    setting: /max\.idle\.ms/,
    here: 'accepted',
    value: within(1, 100),
  },
  {
    documented: '`log.cleaner.dedupe.buffer.size`',
    setting: /dedupe/,
    here: 'accepted',
    value: within(2 ** 20, 2 ** 20),
  },
  {
    documented: '`max.connections.per.ip=0`',
    setting: /per\.ip$/,
    way: /startup/,
    here: 'accepted',
    value: within(0, 0),
  },
  {
    documented: '`listener.security.protocol.map`',
    setting: /protocol\.map$/,
    way: /startup/,
    here: 'accepted',
  },
  {
    documented: '`log.local.retention.ms`',
    setting: /^log\.local\.retention/,
    here: 'accepted',
    way: /Configs/,
  },
  {
    documented: '`min.insync.replicas` of a single broker',
    setting: /^min\.insync/,
    here: 'accepted',
    way: /^broker/,
  },
  {
    documented: '`unclean.leader.election.enable=true`',
    setting: /^unclean/,
    here: 'refused',
    value: (value) => /true/i.test(value),
  },
  {
    documented: '`leader.replication.throttled.rate`',
    setting: /throttled\.rate$/,
    here: 'refused',
    way: /startup/,
  },
  { documented: 'NaN', setting: /ratio$|per\.second$/, here: 'refused', value: (value) => value === 'NaN' },
  {
    documented: '`log.cleaner.io.max.bytes.per.second`',
    setting: /per\.second$/,
    here: 'refused',
    value: (value) => !(Number(value) >= 1 || Number(value) < 0),
  },
  {
    documented: '`log.flush.interval.ms`',
    setting: /^log\.flush\.interval\.ms/,
    here: 'refused',
    value: within(-Infinity, -1),
    way: /Configs/,
  },
  {
    documented: '`ssl.*`, `sasl.*`',
    setting: /^(ssl\.|sasl\.|principal\.builder|config\.providers|metric\.reporters)/,
    here: 'refused',
    way: /Configs/,
  },
  {
    documented: '`max.connection.creation.rate`',
    setting: /creation\.rate|ip\.overrides|^cordoned|verification\.enable/,
    here: 'refused',
    way: /Configs/,
  },
]

/** The command line turns it into a flag before the settings see it. */
const flagSettings = ['log.dir']

function startupVerdict(name: string, value: string): string {
  try {
    new Settings().set(name, value, 'flag')
    return '+'
  } catch (error) {
    if (error instanceof Refused) return 'c'
    throw error
  }
}

t.test(
  "every setting accepts the values that Kafka's does, except for the documented differences",
  async (t) => {
    const node = await Node.start(t)
    await node.createTopic(probedTopic)
    const unexpected: string[] = []
    const seen = new Set<Difference>()
    let compared = 0
    for (const { name, values: given, verdicts } of recorded.settings) {
      if (flagSettings.includes(name)) continue
      const values = typeof given === 'string' ? (recorded.values[given] ?? []) : given
      for (const [way, kafka] of Object.entries(verdicts) as [Way, string][]) {
        const ours =
          way === 'startup'
            ? values.map((value) => startupVerdict(name, value))
            : await verdictsOf((api, request) => node.ask(api, request), way, name, values)
        for (const [at, value] of values.entries()) {
          compared++
          // Compare error codes only for topic configs. For broker configs the codes are known to differ from Kafka's,
          // so compare only whether the value is accepted ('+').
          if (way.startsWith('topic') ? kafka[at] === ours[at] : (kafka[at] === '+') === (ours[at] === '+'))
            continue
          const here = ours[at] === '+' ? 'accepted' : 'refused'
          const known = differences.find(
            (one) =>
              one.here === here &&
              one.setting.test(name) &&
              one.value?.(value) !== false &&
              one.way?.test(way) !== false,
          )
          if (known === undefined) unexpected.push(`${way}: ${name}=${value} is ${here}`)
          else seen.add(known)
        }
      }
    }
    t.strictSame(unexpected, [])
    t.ok(compared > 15_000, `${compared} verdicts of ${recorded.source}`)
    t.strictSame(
      differences.filter((one) => !seen.has(one)),
      [],
      'each listed difference exists',
    )
  },
)

t.test('docs/reference/kafka-differences.md names every difference', async (t) => {
  const text = readFileSync(new URL('../../docs/reference/kafka-differences.md', import.meta.url), 'utf8')
  t.strictSame(
    differences.map(({ documented }) => documented).filter((one) => !text.includes(one)),
    [],
  )
})
