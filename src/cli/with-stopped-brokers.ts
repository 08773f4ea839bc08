import { resolve } from 'node:path'
import { Faulted } from '../base/errors.ts'
import { nodeWorld } from '../io/node-world.ts'
import { DataFolderRefused, StoppedBroker } from '../recovery/stopped-broker.ts'
import { CommandError, UsageError } from './errors.ts'

/** Locks the data folders while `work` runs. @throws CommandError */
export async function withStoppedBrokers(
  paths: readonly string[],
  work: (brokers: readonly StoppedBroker[]) => Promise<void>,
): Promise<void> {
  const folders = paths.map((path) => resolve(path))
  if (new Set(folders).size < folders.length) throw new UsageError('a data directory is named twice')
  const world = nodeWorld()
  const brokers: StoppedBroker[] = []
  // The timers of the world do not keep the process alive, and `moveFolder` may wait for one.
  const keepAlive = setInterval(() => {}, 60_000)
  try {
    for (const folder of folders) brokers.push(await StoppedBroker.open(world, folder))
    await work(brokers)
  } catch (error) {
    if (error instanceof DataFolderRefused) throw new CommandError(error.message)
    if (error instanceof Faulted) throw new CommandError(error.description)
    throw error
  } finally {
    clearInterval(keepAlive)
    for (const broker of brokers) broker.close()
  }
}
