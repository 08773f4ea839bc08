/**
 * Shows where a produce request spends its time in a running broker, from the timestamps of system calls:
 *
 *     node bench/limits/commit-round.ts PID...
 *
 * Name one broker, or all replicas of one partition. They must have one Java or librdkafka producer on the same machine,
 * and write their write-ahead logs directly, so that one call is the durable write. It needs perf and access to the kernel's tracepoints.
 */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readlinkSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const seconds = 1.5
/** Smaller messages carry no batch: they are replies, responses and heartbeats. */
const batchBytesMin = 500
const callNames = ['read', 'write', 'writev', 'pwrite64', 'pwritev', 'sendmsg']

interface Call {
  readonly thread: string
  readonly pid: number
  readonly name: string
  readonly fd: number
  readonly startUs: number
  endUs: number
  bytes: number
}

/** The system calls of the whole machine, in the order of their starts. */
function trace(): Call[] {
  const directory = mkdtempSync(join(tmpdir(), 'lograft-trace-'))
  try {
    const path = join(directory, 'perf.data')
    const events = callNames
      .flatMap((name) => [`enter_${name}`, `exit_${name}`])
      .flatMap((event) => ['-e', `syscalls:sys_${event}`, '--exclude-perf'])
    execFileSync('perf', ['record', '-qa', '-m', '2048', ...events, '-o', path, 'sleep', String(seconds)])
    const script = ['script', '-i', path, '-F', 'trace:comm,pid,tid,time,event,trace']
    return parse(execFileSync('perf', script, { stdio: 'pipe', encoding: 'utf8', maxBuffer: 2 ** 29 }))
  } finally {
    rmSync(directory, { recursive: true })
  }
}

function parse(script: string): Call[] {
  const calls: Call[] = []
  const running = new Map<string, Call>()
  const lines = /^ *(.+?) +(\d+)\/(\d+) +([\d.]+): +syscalls:sys_(enter|exit)_(\w+): (.*)$/gm
  for (const [, thread = '', pid, tid = '', time, edge, name = '', rest = ''] of script.matchAll(lines)) {
    const us = Number(time) * 1e6
    if (edge === 'enter') {
      const fd = Number(/fd(?:: |=)(\w+)/.exec(rest)?.[1])
      const call = { thread, pid: Number(pid), name, fd, startUs: us, endUs: us, bytes: 0 }
      running.set(tid, call)
      calls.push(call)
    } else Object.assign(running.get(tid) ?? {}, { endUs: us, bytes: Number(rest) })
  }
  // An error is printed as a huge unsigned number.
  return calls.filter(({ bytes }) => bytes > 0 && bytes < 2 ** 31)
}

/** Sorts the calls of a broker by their part in a commit round. */
function classify(calls: readonly Call[], pid: number) {
  const directory = `/proc/${pid}/fd`
  const targets = new Map(readdirSync(directory).map((fd) => [Number(fd), readlinkSync(join(directory, fd))]))
  const own = (name: RegExp, target: RegExp) =>
    calls.filter(
      (call) => call.pid === pid && name.test(call.name) && target.test(targets.get(call.fd) ?? ''),
    )
  const [socketReads, socketWrites] = [own(/^read/, /^socket:/), own(/^write/, /^socket:/)]
  const batchReads = socketReads.filter(({ bytes }) => bytes >= batchBytesMin)
  const sourceFd = batchReads[batchReads.length >> 1]?.fd
  return {
    batchReads,
    batchSends: socketWrites.filter(({ bytes }) => bytes >= batchBytesMin),
    walWrites: own(/^pwrite/, /\.wal$/),
    wakeUps: own(/^read/, /eventfd/),
    socketWrites,
    replyReads: socketReads.filter(({ fd }) => fd !== sourceFd),
    responses: socketWrites.filter(({ fd }) => fd === sourceFd),
  }
}

type Broker = ReturnType<typeof classify>

/** A step ends at the start or end of the first of these calls that starts during the step. */
type Step = readonly [name: string, calls: readonly Call[], edge: 'startUs' | 'endUs']

const receiving = (broker: Broker): Step[] => [
  ['in the socket, until it is read', broker.batchReads, 'endUs'],
]

const syncing = (broker: Broker): Step[] => [
  ['decode, validate, append, and wait for the previous round', broker.walWrites, 'startUs'],
  ['durable write', broker.walWrites, 'endUs'],
  ['until the event loop wakes', broker.wakeUps, 'endUs'],
]

/** The steps of a request through each follower, or through the only broker. */
function routesOf(leader: Broker, followers: readonly Broker[]): Step[][] {
  const responding: Step = ['commit and response', leader.responses, 'endUs']
  if (followers.length === 0) return [[...receiving(leader), ...syncing(leader), responding]]
  return followers.map((follower) => [
    ...receiving(leader),
    ['decode, validate, append, and send to a follower', leader.batchSends, 'startUs'],
    ...[...receiving(follower), ...syncing(follower)].map(
      ([name, ...end]): Step => [`follower: ${name}`, ...end],
    ),
    ['follower: reply', follower.socketWrites, 'startUs'],
    ['until the leader reads the reply', leader.replyReads, 'endUs'],
    responding,
  ])
}

/** The durations of the steps of a request that is sent at `sentUs`. Their sum is not finite if the trace ends first. */
function follow(route: readonly Step[], sentUs: number): number[] {
  let us = sentUs
  return route.map(([, calls, edge]) => {
    const fromUs = us
    us = calls.find(({ startUs }) => startUs >= fromUs)?.[edge] ?? Infinity
    return us - fromUs
  })
}

const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0)
const byTotal = (one: readonly number[], other: readonly number[]) => sum(one) - sum(other)

const calls = trace()
const sends = calls.filter(
  ({ thread, name }) => /^(kafka-producer|rdk:)/.test(thread) && /v$|msg$/.test(name),
)
const [leader, ...followers] = process.argv
  .slice(2)
  .map((pid) => classify(calls, Number(pid)))
  .sort((one, other) => other.batchSends.length - one.batchSends.length)
if (leader === undefined) throw new Error('name the process id of each broker')
const routes = routesOf(leader, followers)
// The faster follower decides, because a majority commits.
const journeys = sends
  .flatMap(({ startUs }) =>
    routes
      .map((route) => follow(route, startUs))
      .sort(byTotal)
      .slice(0, 1),
  )
  .filter((journey) => Number.isFinite(sum(journey)))
  .sort(byTotal)
const slowest = journeys.slice(Math.floor(journeys.length * 0.99))
const row = (durationOf: (journey: number[]) => number) => ({
  'mean µs': Math.round(sum(journeys.map(durationOf)) / journeys.length),
  'slowest 1%': Math.round(sum(slowest.map(durationOf)) / slowest.length),
})
console.table({
  ...Object.fromEntries((routes[0] ?? []).map(([name], at) => [name, row((journey) => journey[at] ?? 0)])),
  total: row(sum),
})
const spanUs = (sends.at(-1)?.startUs ?? 0) - (sends[0]?.startUs ?? 0)
const perWrite = (sends.length / leader.walWrites.length).toFixed(1)
console.log(`a request every ${Math.round(spanUs / sends.length)} µs, ${perWrite} for each durable write`)
