import { resolve } from 'node:path'
import { Faulted } from '../../base/errors.ts'
import { brokerDirectories } from '../../broker/storage/host-directory.ts'
import { nodeWorld } from '../../io/node-world.ts'
import { DataFolderRefused, StoppedBroker } from '../recovery/stopped-broker.ts'
import { CommandError, UsageError } from './errors.ts'
import { offlineWorld } from './offline-world.ts'
import { printMessage } from './terminal.ts'

/** Locks the data directories, and those of the further brokers in them, while `work` runs. @throws CommandError */
export async function withStoppedBrokers(
  paths: readonly string[],
  work: (brokers: readonly StoppedBroker[]) => Promise<void>,
): Promise<void> {
  const directories = paths.map((path) => resolve(path))
  if (new Set(directories).size < directories.length) throw new UsageError('a data directory is named twice')
  const { disk } = nodeWorld()
  const brokers: StoppedBroker[] = []
  try {
    const all = directories.flatMap((directory) => brokerDirectories(disk, directory))
    for (const directory of new Set(all.map((path) => resolve(path))))
      brokers.push(await StoppedBroker.open(offlineWorld(directory), directory))
    for (const broker of brokers) broker.onDoubtfulTail = ({ message }) => printMessage(message)
    await work(brokers)
  } catch (error) {
    if (error instanceof DataFolderRefused) throw new CommandError(error.message)
    if (error instanceof Faulted) throw new CommandError(error.description)
    throw error
  } finally {
    for (const broker of brokers) broker.close()
  }
}
