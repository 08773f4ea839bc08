/** What clients notice when one broker of three is sick. docs/reference/performance.md describes the method. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { type Benchmark, oneByOne, type Sample } from '../benchmark.ts'
import { buildsOf } from '../builds.ts'
import { type Contestant, inTurns } from '../turns.ts'
import { judgeSick, type SickRow, sickRows } from './rows.ts'
import type { SickTurn } from './turn.ts'

const turnProgram = fileURLToPath(new URL('turn.ts', import.meta.url))
/** However this process ends, the kernel then kills the turn's processes, and removes their links, mounts and device. */
const isolation = '--pdeathsig KILL unshare --net --mount --pid --fork --kill-child --mount-proc'.split(' ')
const turnMsMax = 3_600_000
const dyingMs = 1000

export const sick: Benchmark<SickRow> = {
  summary: 'one broker of three has a hung or slow disk, little CPU time or a lossy link; needs root',
  flags: ['build', 'node', 'rounds', 'seconds'],
  scenarios: sickRows,
  run: oneByOne(({ fault, product }, options) =>
    inTurns<Contestant>(
      product === 'Kafka' ? [{ name: product }] : buildsOf(options),
      // The rounds of a hung disk are its hangs, which share one cluster.
      { ...options, rounds: fault.kind === 'hang' ? 1 : (options.rounds ?? 1), warmsUp: false },
      ({ name }) =>
        runTurn({
          fault: fault.name,
          product: name,
          options: name === 'Kafka' ? { ...options, node: undefined } : options,
        }),
    ),
  ),
  judge: judgeSick,
}

async function runTurn(turn: SickTurn): Promise<Sample> {
  if (process.getuid?.() !== 0) throw new Error('the benchmark `sick` mounts a loop device, so it needs root')
  const child = spawn('setpriv', [...isolation, process.execPath, turnProgram, JSON.stringify(turn)], {
    stdio: ['ignore', 'pipe', 'inherit'],
    timeout: turnMsMax,
    killSignal: 'SIGKILL',
  })
  // The brokers must have stopped writing before a later listener removes the temporary directory.
  function abort(): void {
    child.kill('SIGKILL')
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, dyingMs)
  }
  process.prependListener('exit', abort)
  const [output] = await Promise.all([text(child.stdout), once(child, 'exit')])
  process.off('exit', abort)
  if (output === '')
    throw new Error(`${turn.fault} on ${turn.product} has failed or timed out: see its output above`)
  // A turn in which a healthy broker was demoted has a result, and fails nevertheless.
  if (child.exitCode !== 0) process.exitCode = 1
  return JSON.parse(output) as Sample
}
