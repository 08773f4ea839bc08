/** Runs the main job in namespaces, so that its mounts and processes end with it, and it reaches only its own loopback. */
import { spawn, spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import type { Test } from 'tap'
import { built } from '../support/build.ts'
import { newDirectory } from '../support/directory.ts'
import { outcomeOf } from '../tools/cli/executable.ts'

const namespaces = ['--mount', '--net', '--pid', '--fork', '--kill-child', '--mount-proc']

export const timeout = 1_200_000
export const withoutNamespaces =
  spawnSync('unshare', [...namespaces, 'true']).status !== 0 &&
  'platform: needs root on Linux, for namespaces'

/** The home directory has accents and a space, and a read-only view of the checkout that any user can reach. */
const prelude = `
  ip link set lo up
  chmod 755 .
  export HOME="$PWD/José Núñez"
  mkdir -p "$HOME/lograft" "$HOME/work"
  cd "$HOME"
  mount --bind -o ro "$CHECKOUT" lograft
  export LOGRAFT_EXECUTABLE="$HOME/lograft/build/bundle/cli/lograft.js"
  set -- lograft/test/platforms/main-job.ts work`

/**
 * Asserts that the job passes, and resolves with its output.
 * @param script prepares the platform in the home directory, and passes "$@" to a Node, such as $NODE
 */
export async function runMainJob(
  t: Test,
  script: string,
  variables: NodeJS.ProcessEnv = {},
): Promise<string> {
  built('bundle')
  const CHECKOUT = fileURLToPath(new URL('../..', import.meta.url))
  const shell = spawn('unshare', [...namespaces, 'sh', '-ec', `${prelude}\n${script}`], {
    cwd: newDirectory(t),
    env: { PATH: process.env.PATH, NODE: process.execPath, CHECKOUT, ...variables },
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: timeout - 10_000,
    killSignal: 'SIGKILL',
  })
  const { code, stdout, stderr } = await outcomeOf(shell)
  t.equal(code, 0, 'the job succeeds', { stdout, stderr })
  t.match(stdout, /^all steps have passed/m)
  return stdout
}
