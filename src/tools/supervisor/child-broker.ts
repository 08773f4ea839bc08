/** Starts a broker in a child process that cannot outlive this one. */
import { type ChildProcess, fork, spawnSync } from 'node:child_process'
import { messageOf } from '../../base/errors.ts'
import { runtime } from '../../io/runtime.ts'
import { IpcChannel } from './ipc-channel.ts'
import type { BrokerCalls, BrokerEnding, SupervisorCalls } from './messages.ts'

export interface ChildBroker extends Pick<IpcChannel<BrokerCalls, SupervisorCalls<unknown>>, 'call'> {
  readonly pid: number
  /** Resolves when the process is gone, and has released its ports and its directory. */
  readonly ended: Promise<BrokerEnding>
  kill(): void
}

export interface ForkOptions<Launch> extends Pick<SupervisorCalls<Launch>, 'scrapeHost'> {
  readonly program: URL
  readonly nodeFlags: readonly string[]
  readonly launch: Launch
}

export function forkBroker<Launch>(options: ForkOptions<Launch>): ChildBroker {
  const { program, nodeFlags, launch, scrapeHost } = options
  const [execPath = process.execPath, ...execArgv] = [...deathSignalPrefix(), process.execPath, ...nodeFlags]
  // The child writes its log directly, so that its last lines survive a crash of either process.
  const child = fork(program, [], {
    execPath,
    execArgv,
    serialization: 'advanced',
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  })
  let reported: BrokerEnding | null = null
  const channel = new IpcChannel<BrokerCalls, SupervisorCalls<Launch>>(child, {
    launch: async () => launch,
    scrapeHost,
    ending: async (ending) => {
      reported = ending
    },
  })
  return {
    pid: child.pid ?? -1,
    ended: exitOf(child).then((reason) => reported ?? { kind: 'failed', reason, isPermanent: false }),
    call: (...parameters) => channel.call(...parameters),
    kill: () => void child.kill('SIGKILL'),
  }
}

/** Resolves with how the process has ended, for a message. */
function exitOf(child: ChildProcess): Promise<string> {
  return new Promise((resolve) => {
    child.on('exit', (code, signal) =>
      resolve(signal === null ? `its process exited with ${code}` : `its process was ended by ${signal}`),
    )
    child.on('error', (error) => {
      if (child.pid === undefined) resolve(`its process cannot be started: ${messageOf(error)}`)
    })
  })
}

let prefix: readonly string[] | undefined

/**
 * The command that makes Linux kill a child when its parent dies; empty where there is none. A child also exits when
 * its IPC channel closes, but not while it hangs. On Windows, libuv's job object ends the children.
 * @source PR_SET_PDEATHSIG in prctl(2); setpriv(1) of util-linux 2.33, which replaces itself with the program
 */
function deathSignalPrefix(): readonly string[] {
  const flags = ['--pdeathsig', 'KILL']
  const works = () =>
    spawnSync('setpriv', [...flags, 'true'], { stdio: 'ignore', timeout: 5000 }).status === 0
  // Deno's fork passes Deno's own arguments to whatever program it starts.
  prefix ??= process.platform === 'linux' && runtime !== 'Deno' && works() ? ['setpriv', ...flags] : []
  return prefix
}
