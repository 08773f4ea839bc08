/** `lograft cluster add-controllers` */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Admin } from '../../../../client/client.ts'
import { findFeatureLevel } from '../../../../client/internal.ts'
import { messageOf } from '../../../base/errors.ts'
import { CommandError } from '../errors.ts'
import { interruptSignal, print, printJson } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

const pollMs = 100
const timeoutMs = 60_000
const allBrokers = { type: 'broker', name: '' } as const
const setting = 'lograft.controllers'

export function runClusterAddControllers(ids: readonly number[], flags: ClientFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const admin = client.admin()
    if (findFeatureLevel(await admin.describeFeatures()) === undefined)
      throw new CommandError('this is no lograft cluster: its controllers cannot be added this way')
    const voters = await votersOf(admin)
    const controllers = [...new Set([...voters, ...ids])].sort((a, b) => a - b)
    const { brokers } = await admin.describeCluster()
    const down = controllers.find((id) => !brokers.some(({ nodeId }) => nodeId === id))
    if (down !== undefined)
      throw new CommandError(`broker ${down} is not running in this cluster: start it first`)
    if (controllers.length % 2 === 0) {
      throw new CommandError(
        `${controllers.length} controllers (${controllers.join(', ')}) tolerate no more failures than ` +
          `${controllers.length - 1}: add brokers so that the number is odd`,
      )
    }
    const before = await storedTarget(admin)
    await admin.alterConfigs(allBrokers, { [setting]: controllers.join() })
    const missing = await awaitVoters(admin, controllers)
    if (missing !== undefined) {
      await withdraw(admin, controllers, before.length > 0 ? before : voters).catch(stillRequested)
      throw new CommandError(
        `broker ${missing} has not become a controller, and the request is withdrawn: check that broker's log, and run the command again`,
      )
    }
    return flags.json === true
      ? printJson({ controllers })
      : print(`the controllers are ${controllers.join(', ')}`)
  })
}

async function votersOf(admin: Admin): Promise<number[]> {
  return (await admin.describeQuorum()).voters.map(({ nodeId }) => nodeId)
}

async function storedTarget(admin: Admin): Promise<number[]> {
  const [entry] = await admin.describeConfigs(allBrokers, [setting])
  return entry?.value ? entry.value.split(',').map(Number) : []
}

/** Resolves with undefined when all `wanted` vote, or with one that does not after a timeout or an interruption. */
async function awaitVoters(admin: Admin, wanted: readonly number[]): Promise<number | undefined> {
  const interrupt = interruptSignal()
  for (const endMs = performance.now() + timeoutMs; ; await sleep(pollMs)) {
    const voters = await votersOf(admin).catch(stillRequested)
    const missing = wanted.find((id) => !voters.includes(id))
    if (missing === undefined || interrupt.aborted || performance.now() > endMs) return missing
  }
}

/** Restores the earlier target without the brokers that have left, unless a later command has replaced this one's. */
async function withdraw(admin: Admin, own: readonly number[], earlier: readonly number[]): Promise<void> {
  if ((await storedTarget(admin)).join() !== own.join()) return
  const { voters, observers } = await admin.describeQuorum()
  const present = earlier.filter((id) => [...voters, ...observers].some(({ nodeId }) => nodeId === id))
  await admin.alterConfigs(allBrokers, { [setting]: present.join() })
}

function stillRequested(cause: unknown): never {
  throw new CommandError(
    `the new controllers are stored in ${setting}, and get their votes when the cluster responds again: ${messageOf(cause)}`,
  )
}
