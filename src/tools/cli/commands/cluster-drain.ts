/** `lograft cluster drain` */
import { setTimeout as sleep } from 'node:timers/promises'
import { type Admin, UnsupportedVersion } from '../../../../client/client.ts'
import { partitionNames } from '../../../../client/internal.ts'
import { CommandError } from '../errors.ts'
import { count } from '../format.ts'
import { followMoves, partitionsOn } from '../reassignment-waits.ts'
import { interruptSignal, print, printJson, printMessage } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

export interface DrainFlags extends ClientFlags {
  readonly cancel?: boolean
  /** false with --no-wait. */
  readonly wait: boolean
}

const pollMs = 200

export function runClusterDrain(nodeId: number, flags: DrainFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const admin = client.admin({ signal: interruptSignal() })
    const isDraining = flags.cancel !== true
    const before = await admin.describeBalancer().catch(explainUnsupported)
    let replicas = before.brokers.find((broker) => broker.nodeId === nodeId)?.replicas ?? 0
    await (isDraining ? admin.drainBroker(nodeId) : admin.cancelDrain(nodeId)).catch(explainUnsupported)
    if (isDraining && flags.wait) {
      const advice = `so does the drain, until lograft cluster drain ${nodeId} --cancel`
      await followMoves(
        admin,
        { total: replicas, includes: (move) => move.replicas.includes(nodeId), advice },
        (onProgress) => awaitEmpty(admin, nodeId, onProgress),
      )
      replicas = 0
    }
    if (flags.json === true) return printJson({ nodeId, isDraining, replicas })
    if (!isDraining) return print(`broker ${nodeId} is not draining, and may get replicas`)
    const progress = replicas === 0 ? 'is drained' : `is draining, with ${count(replicas, 'replica')} to move`
    return print(
      `broker ${nodeId} ${progress}; it gets no replicas until lograft cluster drain ${nodeId} --cancel`,
    )
  })
}

function explainUnsupported(error: unknown): never {
  if (!(error instanceof UnsupportedVersion)) throw error
  throw new CommandError('only a cluster of lograft can drain a broker')
}

/** The polls for which the drain may be missing, because the broker that responds may lag behind the controller. */
const lagPollsMax = 25

async function awaitEmpty(admin: Admin, nodeId: number, onProgress: (left: number) => void): Promise<void> {
  let told = ''
  for (let missed = 0; missed < lagPollsMax; await sleep(pollMs)) {
    const { state, explanation, brokers } = await admin.describeBalancer()
    const broker = brokers.find((one) => one.nodeId === nodeId)
    missed = broker?.isDraining === true ? 0 : missed + 1
    if (broker?.isDraining !== true) continue
    onProgress(broker.replicas)
    if (broker.replicas === 0) return
    if (state !== 'blocked' || explanation === told) continue
    told = explanation
    const left = partitionsOn(nodeId, await admin.listTopics({ internal: true }))
    const names = left.length === 0 ? '' : `; broker ${nodeId} still has ${partitionNames(left)}`
    printMessage(`lograft: waiting: ${explanation}${names}`)
  }
  throw new CommandError(`another command has cancelled the drain of broker ${nodeId}, or removed the broker`)
}
