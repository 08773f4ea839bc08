/** `lograft cluster rebalance` */

import { nodeWorld } from '../../../io/node-world.ts'
import { addedBy } from '../../../planner/plan.ts'
import { byteSize, count, duration } from '../format.ts'
import { bytesToCopy, type Proposal } from '../rebalance/proposal.ts'
import {
  type ClusterRebalanceOptions,
  type RebalanceObserver,
  type RebalanceProgress,
  rebalance,
} from '../rebalance/rebalance.ts'
import { StatusLine } from '../status-line.ts'
import { interruptSignal, print, printJson, printMessage, printTable } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

export interface RebalanceFlags extends ClientFlags, ClusterRebalanceOptions {}

export function runClusterRebalance(flags: RebalanceFlags): Promise<void> {
  const signal = interruptSignal()
  const observer = new Output(flags)
  return withClient(flags, async (client) => {
    const context = { client, clock: nodeWorld().clock, signal, observer }
    const result = await rebalance(context, flags).finally(() => observer.status.clear())
    if (result === null) return
    if (flags.json === true) return printJson({ type: 'result', ...result })
    const moved = `moved ${count(result.moved, 'partition')} and copied ${byteSize(result.bytesCopied)}; `
    const throttle = result.removedThrottle ? 'removed the throttle; ' : ''
    return print(`${result.moved > 0 ? moved : ''}${throttle}the cluster is balanced`)
  })
}

class Output implements RebalanceObserver {
  readonly status = new StatusLine(10_000)
  readonly #flags: RebalanceFlags
  #startMs = 0
  #printed = ''

  constructor(flags: RebalanceFlags) {
    this.#flags = flags
  }

  async planned(proposal: Proposal): Promise<void> {
    const { brokers, elections } = proposal
    this.#startMs = performance.now()
    if (this.#flags.dryRun !== true && proposal.moves.length > 0) {
      interruptSignal().addEventListener('abort', () =>
        this.#tell(
          'stopping: cancelling the moves in progress and removing the throttle; a second signal skips that',
        ),
      )
    }
    if (this.#flags.json !== true) return printProposal(proposal, this.#flags)
    const moves = proposal.moves.map(({ topic, partition, from, to, bytes }) => ({
      topic,
      partition,
      from,
      to,
      bytes,
    }))
    return printJson({ type: 'plan', brokers, moves, elections, bytesTotal: bytesToCopy(proposal.moves) })
  }

  async progressed(progress: RebalanceProgress): Promise<void> {
    const { movesDone, movesTotal, bytesCopied, bytesTotal } = progress
    if (this.#flags.json === true) {
      if (this.#printed === JSON.stringify(progress)) return
      this.#printed = JSON.stringify(progress)
      return printJson({ type: 'progress', ...progress })
    }
    const bytesPerMs = bytesCopied / (performance.now() - this.#startMs)
    const left =
      bytesCopied > 0 && bytesCopied < bytesTotal
        ? `, ${duration((bytesTotal - bytesCopied) / bytesPerMs)} left`
        : ''
    this.status.show(
      `moved ${movesDone}/${movesTotal} partitions, ${byteSize(bytesCopied)} of ${byteSize(bytesTotal)}, ` +
        `${byteSize(bytesPerMs * 1000)}/s${left}`,
    )
  }

  warn(message: string): void {
    this.#tell(`warning: ${message}`)
  }

  #tell(message: string): void {
    this.status.clear()
    printMessage(`lograft: ${message}`)
  }
}

async function printProposal(
  { brokers, moves, elections }: Proposal,
  { dryRun, throttle }: RebalanceFlags,
): Promise<void> {
  if (dryRun === true && moves.length > 0) {
    // Pad the rows by hand, because `printTable` takes longer to align thousands of them than it took to plan them.
    const width = moves.reduce(
      (most, { topic, partition }) => Math.max(most, `${topic}-${partition}`.length),
      0,
    )
    const lines = moves.map(
      ({ topic, partition, from, to }) =>
        `${`${topic}-${partition}`.padEnd(width)}  ${from.join(',')} -> ${to.join(',')}`,
    )
    await print([...lines, ''])
  }
  const change = ({ before, after }: { before: number; after: number }): string =>
    before === after ? `${before}` : `${before} -> ${after}`
  await printTable(
    ['BROKER', 'RACK', 'REPLICAS', 'LEADERS', 'RECEIVES'],
    brokers.map((one) => [
      one.nodeId,
      one.rack ?? '-',
      change(one.replicas),
      change(one.leaders),
      byteSize(one.bytesIn),
    ]),
  )
  const copies = `${count(moves.flatMap(addedBy).length, 'replica')} to copy (${byteSize(bytesToCopy(moves))})`
  const mostBytes = Math.max(...brokers.map(({ bytesIn }) => bytesIn))
  const time =
    throttle === undefined || mostBytes === 0
      ? ''
      : `; at least ${duration((mostBytes / throttle) * 1000)} at this throttle`
  await print(['', `${copies}, ${count(elections, 'leader')} to change${time}`])
  if (dryRun === true) await print('dry run: nothing was changed')
}
