// @integration needs a network namespace, in which the default ports are its own
import { spawn, spawnSync } from 'node:child_process'
import t from 'tap'
import { environment } from '../../../support/processes.ts'
import { outcomeOf } from '../executable.ts'
import { lograftLine } from '../pseudo-terminal.ts'

const isolated = (line: string) => ['-rn', 'sh', '-c', `ip link set lo up && ${line}`]
const skip = spawnSync('unshare', isolated('true')).status !== 0 && 'platform: no network namespaces'

t.test(
  'with a second cluster at the default address, a variable alone changes nothing',
  { skip },
  async (t) => {
    const cwd = t.testdir({
      'script.sh': `exec 2>&1
      lograft() { ${lograftLine()} "$@" || echo "exit $?"; }
      lograft topic delete first
      unset LOGRAFT_RUN_ADDRESSES
      lograft topic delete second
      lograft schema delete second-value
      lograft topic list --json
      lograft context create shared -b "$KAFKA_BROKERS"
      lograft --context shared topic delete second`,
    })
    const run = lograftLine('run')
    const line = `${run} --port 9092 --http-port 8081 -- ${run} --port 7000 --topic first --topic second -- sh script.sh`
    const { stdout } = await outcomeOf(
      spawn('unshare', isolated(line), { cwd, env: { ...environment(), XDG_CONFIG_HOME: cwd } }),
    )
    t.match(stdout.split('\n'), [
      'lograft: using 127.0.0.1:7000 (KAFKA_BROKERS)',
      'topic first deleted',
      'KAFKA_BROKERS names 127.0.0.1:7000, but the default, 127.0.0.1:9092, is a different cluster',
      'exit 2',
      'the default, http://127.0.0.1:8081, is a different registry',
      'exit 2',
      '"topic":"second"',
      'context shared created',
      'lograft: using 127.0.0.1:7000 (context shared)',
      'topic second deleted',
    ])
  },
)
