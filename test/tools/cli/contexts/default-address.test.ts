// @needs linux
import { spawn, spawnSync } from 'node:child_process'
import t, { type Test } from 'tap'
import { environment } from '../../../support/processes.ts'
import { whole } from '../../../support/whole.ts'
import { outcomeOf } from '../executable.ts'
import { lograftLine } from '../pseudo-terminal.ts'

const isolated = (line: string) => ['-rn', 'sh', '-c', `ip link set lo up && ${line}`]
const skip = spawnSync('unshare', isolated('true')).status !== 0 && 'platform: no network namespaces'

/**
 * Runs a shell script while some clusters are running, and returns the lines that the script prints.
 * @param clusters one string for each cluster, with the flags of the `lograft run` command that starts the cluster
 */
async function outputOf(t: Test, clusters: readonly string[], script: string): Promise<string[]> {
  const cwd = t.testdir({
    'script.sh': `exec 2>&1
      lograft() { ${lograftLine()} "$@" || echo "exit $?"; }
      ${script}`,
  })
  const runs = clusters.map((flags) => `${lograftLine('run')} ${flags} -- `)
  const line = `${runs.join('')}sh script.sh`
  const { stdout } = await outcomeOf(
    spawn('unshare', isolated(line), { cwd, env: { ...environment(), XDG_CONFIG_HOME: cwd } }),
  )
  return stdout.trimEnd().split('\n')
}

const withoutVariables = 'unset KAFKA_BROKERS SCHEMA_REGISTRY_URL LOGRAFT_RUN_ADDRESSES'

t.test('commands find the registry of the cluster at the default address', { skip }, async (t) => {
  const lines = await outputOf(
    t,
    ['--port 9092 --http-port 8081 --topic orders', '--port 7000 --topic orders'],
    `${withoutVariables}
    echo '"long"' | lograft schema register orders-value -
    echo 42 | lograft produce orders --value-schema orders-value >/dev/null 2>&1
    lograft consume orders --exit-at-end --decode
    lograft consume orders --exit-at-end --decode -b localhost:9092
    lograft consume orders --exit-at-end --decode -b localhost:7000
    export KAFKA_BROKERS=localhost:9092
    echo '"int"' | lograft schema register other-value -
    lograft context create other -b localhost:7000 --use >/dev/null 2>&1
    lograft schema delete other-value`,
  )
  t.match(
    lines,
    whole([
      'version 1',
      /^42$/,
      /^42$/,
      'schemas need --registry URL',
      'exit 2',
      'lograft: using http://127.0.0.1:8081 (the registry of KAFKA_BROKERS)',
      'version 1',
      'nothing was changed: KAFKA_BROKERS names localhost:9092, but context other',
      'exit 2',
    ]),
  )
})

t.test('the default registry is not used if it belongs to a different cluster', { skip }, async (t) => {
  const lines = await outputOf(
    t,
    ['--port 7000 --http-port 8081', '--port 9092 --topic orders'],
    `${withoutVariables}
    lograft consume orders --exit-at-end --decode
    echo 42 | lograft produce orders --value-schema 1
    export KAFKA_BROKERS=localhost:9092
    echo '"long"' | lograft schema register orders-value -`,
  )
  const refusal = [/8081 belongs to a different cluster: schemas need --registry URL/, 'exit 2']
  t.match(lines, whole([...refusal, ...refusal, ...refusal]))
})

t.test('without a default registry, only a command that needs a schema fails', { skip }, async (t) => {
  const lines = await outputOf(
    t,
    ['--port 9092 --topic orders'],
    `${withoutVariables}
    echo '{"value":"plain"}' | lograft produce orders --input json >/dev/null 2>&1
    lograft consume orders --exit-at-end
    lograft consume orders --exit-at-end --decode`,
  )
  t.match(
    lines,
    whole([/^plain$/, /no registry of this cluster .*8081.*: schemas need --registry URL/, 'exit 2']),
  )
})
