// @needs previous
// @release
/** Scripts depend on the bytes that commands write to a pipe, and on their exit codes. */
import { execFile } from 'node:child_process'
import t, { type Test } from 'tap'
import { environment } from '../support/processes.ts'
import { clusterFor } from '../testkit/embedded/fixture.ts'
import { builds } from './release-cluster.ts'
import { previousRelease } from './releases.ts'

const long = 'long-'.repeat(40)
const group = 'grüppe'
/** Earlier releases printed its control characters in some lines, where they could forge output. */
const oddGroup = 'grüppe\x1b[1m\x9b'
const rule = '--allow-principal User:ann --producer --topic orders'
const records = ['AAAAAAH/', 'G1sySsKb', 'cGxhaW4='].map((valueBase64, at) =>
  JSON.stringify({ key: `k${at}`, valueBase64, partition: 0, timestamp: 1000 * at, headers: { h: '\x07' } }),
)

/** What follows a < is the input. */
const script = [
  'topic list',
  'group list',
  'topic create orders --partitions 2 --config retention.ms=-1',
  `topic create ${long} --config cleanup.policy=snapshot --json`,
  'topic create orders',
  'topic alter orders --config retention.bytes=9223372036854775807 --json',
  'topic alter orders --config retention.ms=soon',
  `produce orders --input json < ${records.join('\n')}`,
  `produce ${long} --json < one`,
  'topic list',
  'topic describe',
  'topic describe orders --json',
  'consume orders --exit-at-end',
  'consume orders --exit-at-end --from @1000 --json',
  'consume orders --partition 0 --from 1 --count 2 --format %k:%h:%v\\n',
  'consume orders --exit-at-end --decode',
  'consume missing',
  `snapshot save ${long} --partition 0 --offset 1 --file - < \x00\x1b`,
  `snapshot restore ${long} --partition 0 --file -`,
  `group reset-offsets ${group} --topic orders --topic ${long} --to beginning`,
  `group reset-offsets ${group} --to end --dry-run --json`,
  `group reset-offsets ${oddGroup} --topic orders --to beginning`,
  `group describe ${oddGroup} --json`,
  'group list',
  'group list --json',
  `group describe ${group}`,
  `group describe ${group} --json`,
  `group config ${group} --config consumer.session.timeout.ms=50000 --json`,
  `group delete-offsets ${group} orders`,
  `group delete ${group}`,
  'transaction abort payments',
  'transaction list',
  'transaction find-hanging',
  `acl add ${rule}`,
  'acl list',
  `acl remove ${rule}`,
  'user create ann < secret',
  'user list',
  'user delete ann',
  'quota set --user ann producer_byte_rate=1000000',
  'quota list',
  'quota remove --user ann',
  'cluster reassign --list',
  'cluster upgrade',
  'cluster decommission 7',
  'topic delete orders missing',
]

async function transcript(t: Test, build: string) {
  const settings = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  }
  const { bootstrap } = await clusterFor(t, { settings })
  const outcomes: object[] = []
  for (const line of script) {
    const [command = '', input] = line.split(' < ')
    const words = [build, ...command.split(' '), '--bootstrap', bootstrap.join()]
    const options = { encoding: 'latin1', env: { ...environment(), COLUMNS: '40' } } as const
    const outcome = new Promise<object>((resolve) => {
      execFile(process.execPath, words, options, (error, output, stderr) => {
        const stdout = output.replace(/(?<= id |"topicId":")[\w-]{22,}/g, 'ID')
        // `snapshot save` also says when the covered records will go.
        const messages = stderr.replace(/^the records below offset .*\n/m, '')
        resolve({ command, code: error?.code ?? 0, stdout, stderr: messages })
      }).stdin?.end(input)
    })
    outcomes.push(await outcome)
  }
  return outcomes
}

t.test(
  'commands write to a pipe what the previous release wrote',
  { skip: previousRelease.skip },
  async (t) => {
    const [previous, current] = await Promise.all([
      transcript(t, builds.previous),
      transcript(t, builds.current),
    ])
    for (const [at, outcome] of current.entries()) t.strictSame(outcome, previous[at])
    t.match(current.at(-1), { code: 1, stdout: 'topic orders deleted\n' })
  },
)
