/**
 * The faults of the nemesis. Each hurts a minority, so that the cluster must continue to work; only
 * `kill-all` stops it. When a fault ends, everything is healed.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { BrokerProcess } from '../support/broker-process.ts'
import { until } from '../support/until.ts'
import type { NemesisCluster } from './cluster.ts'
import { pick, sleep } from './context.ts'
import { damage, emptyDisk, failCalls, fillDisk } from './disk-faults.ts'
import type { Leaders } from './leaders.ts'
import { isInNamespaces, whyNoNamespaces } from './namespaces.ts'

export interface FaultContext {
  readonly cluster: NemesisCluster
  readonly leaders: Leaders
  /** The id of the topic that the clients use. */
  readonly topicId: string
  /** How long a fault lasts. */
  readonly durationMs: number
  print(what: string): void
  /** Call this when a leader is lost, or is about to be, to measure the downtime of its partitions. */
  leaderLost(node: number): void
}

export type Fault = (context: FaultContext) => Promise<void>

export const faults: Readonly<Record<string, Fault>> = {
  kill: async (context) => await killed(context, anybody(context)),
  'kill-leader': async (context) => await killed(context, leaderOf(context)),
  'kill-controller': async (context) => await killed(context, controllerOf(context)),
  'kill-all': async (context) => {
    context.print('kill -9 of all')
    await Promise.all(context.cluster.nodes.map((node) => node.kill()))
    await Promise.all(context.cluster.nodes.map((node) => node.start()))
  },
  term: async (context) => await terminated(context, anybody(context)),
  pause: async (context) => await paused(context, anybody(context)),
  'pause-leader': async (context) => await paused(context, leaderOf(context)),
  isolate: async (context) => {
    const node = leaderOf(context)
    const others = othersOf(context, node)
    const links = others.flatMap((other) => [`${node.id} ${other.id}`, `${other.id} ${node.id}`])
    await cut(context, links)
  },
  cut: async (context) => {
    const node = leaderOf(context)
    const other = pick(othersOf(context, node))
    await cut(
      context,
      pick([
        [`${node.id} ${other.id}`],
        [`${other.id} ${node.id}`],
        [`${node.id} ${other.id}`, `${other.id} ${node.id}`],
      ]),
    )
  },
  deaf: async (context) => {
    const node = leaderOf(context)
    await cut(
      context,
      othersOf(context, node).map((other) => `${other.id} ${node.id}`),
    )
  },
  mute: async (context) => {
    const node = leaderOf(context)
    await cut(
      context,
      othersOf(context, node).map((other) => `${node.id} ${other.id}`),
    )
  },
  fsync: async (context) => await diskFails(context, 'fdatasync,fsync'),
  // A direct write is durable without a sync, so only this fault reaches it.
  write: async (context) => await diskFails(context, 'pwrite64,pwritev'),
  'disk-full': async ({ cluster, leaders, print, durationMs }) => {
    const [small] = cluster.smallDisks
    if (small === undefined) throw new Error('no broker has a small disk')
    const [node, path] = small
    print(`the disk of broker ${node} is full`)
    fillDisk(path)
    await sleep(durationMs)
    emptyDisk(path)
    const begun = performance.now()
    await until(
      'replicas catch up when there is room again',
      async () => (await leaders.refresh()).isInSync,
      catchUpTimeoutMs,
    )
    print(`there is space again: all replicas were in sync after ${Math.round(performance.now() - begun)} ms`)
  },
  descriptors: async (context) => {
    const node = leaderOf(context)
    context.print(`broker ${node.id} can open no file and no socket`)
    const end = exhaustDescriptors(node.pid)
    await sleep(context.durationMs)
    end()
  },
  clock: async (context) => {
    const node = anybody(context)
    // Brokers refuse timestamps that are more than an hour ahead of their clock.
    const minutes = pick([-55, -5, 5, 55, 24 * 60, 48 * 60])
    context.print(`the clock of broker ${node.id} steps by ${minutes} minutes, and back`)
    context.cluster.stepClock(node.id, minutes * 60_000)
    await sleep(context.durationMs)
    context.cluster.stepClock(node.id, 0)
  },
  wipe: async (context) => {
    await untilRepaired(context)
    const node = anybody(context)
    const other = pick(othersOf(context, node))
    context.print(`brokers ${node.id} and ${other.id} are killed, and ${node.id} starts with an empty disk`)
    await Promise.all([node.kill(), other.kill()])
    rmSync(node.dataDir, { recursive: true })
    const admitted = node.start(context.durationMs + admissionTimeoutMs).then(
      () => null,
      (error: unknown) => error,
    )
    await sleep(context.durationMs)
    await other.start()
    const error = await admitted
    if (error !== null) throw error
    const replaced = node.events.findLast(({ event }) => event === 'disk.replaced')
    if (replaced === undefined)
      throw new Error(`broker ${node.id} serves, and has not noticed that its disk is empty`)
    context.print(`it was admitted: ${replaced.msg}`)
  },
  damage: async (context) => {
    await untilRepaired(context)
    const node = anybody(context)
    context.print(`kill -9 of broker ${node.id}`)
    context.leaderLost(node.id)
    await node.kill()
    const done = damage(join(node.dataDir, 'partitions'), context.topicId, pick(['flip', 'truncate']))
    context.print(done ?? 'there is no segment to damage')
    await sleep(context.durationMs)
    await node.start()
  },
}

/** How long replicas may take to catch up. They must do so without a restart. */
const catchUpTimeoutMs = 30_000
const admissionTimeoutMs = 30_000
const repairTimeoutMs = 120_000

const needNamespaces: readonly string[] = ['isolate', 'cut', 'deaf', 'mute', 'disk-full']

/** Returns why a fault is not possible on this machine, or false. */
export function whyNot(name: string): string | false {
  if (faults[name] === undefined) return `there is no fault '${name}': ${Object.keys(faults).join(', ')}`
  if (needNamespaces.includes(name) && !isInNamespaces())
    return `'${name}' needs hosts of their own: ${String(whyNoNamespaces())}`
  if ((name === 'fsync' || name === 'write') && spawnSync('strace', ['-V']).status !== 0)
    return `'${name}' needs strace (apt-get install strace)`
  if (name === 'descriptors' && spawnSync('prlimit', ['-V']).status !== 0)
    return `'${name}' needs prlimit (util-linux)`
  return false
}

function anybody({ cluster }: FaultContext): BrokerProcess {
  return pick(cluster.nodes)
}

function leaderOf({ cluster, leaders }: FaultContext): BrokerProcess {
  const known = leaders.byPartition.filter((id) => id >= 0)
  return known.length === 0 ? pick(cluster.nodes) : cluster.node(pick(known))
}

function controllerOf({ cluster, leaders }: FaultContext): BrokerProcess {
  return leaders.controller < 0 ? pick(cluster.nodes) : cluster.node(leaders.controller)
}

function othersOf({ cluster }: FaultContext, node: BrokerProcess): BrokerProcess[] {
  return cluster.nodes.filter((other) => other !== node)
}

/** Waits until earlier replica losses are repaired. Otherwise the next destructive fault could destroy a majority. */
async function untilRepaired({ leaders, print }: FaultContext): Promise<void> {
  const startMs = performance.now()
  let degraded = await leaders.findDegraded()
  if (degraded.length === 0) return
  await until(
    () => `all replicas are repaired; ${degraded.length} quorums are not: ${degraded.slice(0, 3).join(', ')}`,
    async () => {
      degraded = await leaders.findDegraded()
      return degraded.length === 0
    },
    repairTimeoutMs,
  )
  print(`all replicas were in sync after a wait of ${Math.round(performance.now() - startMs)} ms`)
}

async function killed(context: FaultContext, node: BrokerProcess): Promise<void> {
  context.print(`kill -9 of broker ${node.id}, which leads ${context.leaders.ledBy(node.id).length}`)
  context.leaderLost(node.id)
  await node.kill()
  await sleep(context.durationMs)
  await node.start()
  context.print(`broker ${node.id} was ready in ${Math.round(node.readyMs)} ms`)
}

async function terminated(context: FaultContext, node: BrokerProcess): Promise<void> {
  const startMs = performance.now()
  const code = await node.stop()
  const tookMs = performance.now() - startMs
  context.print(`SIGTERM of broker ${node.id}: exit ${code} after ${Math.round(tookMs)} ms`)
  if (code !== 0) throw new Error(`broker ${node.id} ended with ${code} after SIGTERM:\n${node.tail()}`)
  await sleep(context.durationMs)
  await node.start()
}

async function paused(context: FaultContext, node: BrokerProcess): Promise<void> {
  context.print(`SIGSTOP of broker ${node.id}`)
  node.pause()
  await sleep(context.durationMs)
  node.resume()
}

async function cut({ cluster, print, durationMs }: FaultContext, links: readonly string[]): Promise<void> {
  const { network } = cluster
  if (network === null) throw new Error('this fault needs hosts of their own')
  print(`links cut: ${links.map((link) => link.replace(' ', ' to ')).join(', ')}`)
  for (const link of links) {
    const [from, to] = link.split(' ').map(Number)
    network.cut(from ?? 0, to ?? 0)
  }
  await sleep(durationMs)
  network.heal()
}

/** A partition whose disk has failed stays offline until its broker restarts. */
async function diskFails(context: FaultContext, calls: string): Promise<void> {
  const node = leaderOf(context)
  context.print(`${calls} of broker ${node.id} fail`)
  await failCalls(node.pid, calls, context.durationMs)
  await restarted(context, node)
}

async function restarted({ print }: FaultContext, node: BrokerProcess): Promise<void> {
  if (node.isRunning) await node.kill()
  await node.start()
  print(`broker ${node.id} has restarted`)
}

/** Keeps a process from opening more files and sockets than it has now. Returns a function that ends that. */
function exhaustDescriptors(pid: number): () => void {
  const before = /^Max open files +(\d+)/m.exec(readFileSync(`/proc/${pid}/limits`, 'utf8'))?.[1] ?? ''
  const limit = (most: string) => void execFileSync('prlimit', ['--pid', `${pid}`, `--nofile=${most}:`])
  limit(String(readdirSync(`/proc/${pid}/fd`).length))
  return () => limit(before)
}
