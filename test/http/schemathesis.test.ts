// @needs openapi
// @release
/**
 * schemathesis generates valid and invalid requests from the OpenAPI document, and checks each response against it.
 * LOGRAFT_LONG_RUN=1 adds boundary values, sequences of requests and a random seed.
 */
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { notInstalled, toolsDirectory } from '../install/cache.ts'
import { newDirectory } from '../support/directory.ts'
import { attempt } from '../wire/clients.ts'
import { startHttpProcess } from './process.ts'
import { send } from './send.ts'

const program = join(toolsDirectory, 'openapi/bin/schemathesis')
const skip = !existsSync(program) && notInstalled('schemathesis')
const isLong = process.env.LOGRAFT_LONG_RUN === '1'
const timeoutMs = isLong ? 1_800_000 : 280_000
const checks = [
  'not_a_server_error',
  'status_code_conformance',
  'content_type_conformance',
  'response_schema_conformance',
]

/** Random names would only ever get a 404. Deletions keep them, so that the other operations find their data. */
const config = `
[[operations]]
exclude-method = "DELETE"
[operations.parameters]
"path.topic" = "orders"
"path.partition" = "0"
"path.offset" = "0"
"path.group" = "billing"
"path.subject" = "orders-value"
"path.version" = "1"
"path.id" = "1"
`

t.setTimeout(timeoutMs + 20_000)
t.test(
  'no response has a status, media type or body that the document does not describe',
  { skip, timeout: timeoutMs + 10_000 },
  async (t) => {
    const node = await startHttpProcess(t, {
      'offsets.topic.num.partitions': '1',
      'lograft.partitions.max': '100',
    })
    const post = (path: string, body: object) => send(node.http, 'POST', path, { body })
    await post('/api/topics/orders/records', { key: 'k', value: 'v' })
    await post('/api/groups/billing/reset-offsets', { to: 'beginning', topics: ['orders'] })
    await post('/subjects/orders-value/versions', { schema: '"string"' })
    const directory = newDirectory(t)
    writeFileSync(join(directory, 'schemathesis.toml'), config)

    const scope = isLong ? ['--max-examples=100'] : ['--max-examples=3', '--phases=fuzzing', '--seed=1']
    const { code, stdout, stderr } = await attempt(
      program,
      [
        ...[
          '--no-color',
          `--config-file=${join(directory, 'schemathesis.toml')}`,
          'run',
          `${node.http}/api/openapi.json`,
        ],
        ...[
          `--checks=${checks.join()}`,
          '--generation-database=none',
          '--request-timeout=60',
          '--continue-on-failure',
          '--no-shrink',
          // A generated default quota would throttle all further requests.
          '--exclude-operation-id=alterQuotas',
          '--suppress-health-check=all',
          ...scope,
        ],
      ],
      { timeoutMs, cwd: directory },
    )
    t.equal(code, 0, 'no check has failed', { report: `${stdout}${stderr}` })
    const [, tested, all] = /Selected: (\d\d+)\/(\d+)\s+Tested: \1/.exec(String(stdout)) ?? []
    t.equal(Number(all) - Number(tested), 1, 'every other operation')
  },
)
