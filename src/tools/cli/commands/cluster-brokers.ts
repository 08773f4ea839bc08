/** `lograft cluster config` and `disks`: what only each broker itself knows. */
import { CommandError } from '../errors.ts'
import { byteSize, nullIfUnknown } from '../format.ts'
import { printJson, printTable } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

export function runClusterConfig(
  nodeId: number,
  names: readonly string[],
  flags: ClientFlags & { readonly changed?: boolean },
): Promise<void> {
  return withClient(flags, async (client) => {
    const admin = client.admin()
    const running = (await admin.describeCluster()).brokers.map((broker) => broker.nodeId)
    if (!running.includes(nodeId))
      throw new CommandError(
        `broker ${nodeId} is down or does not exist; these are running: ${running.join(', ')}`,
      )
    const entries = await admin.describeConfigs(
      { type: 'broker', name: `${nodeId}` },
      names.length > 0 ? names : null,
    )
    const unknown = names.find((name) => !entries.some((entry) => entry.name === name))
    if (unknown !== undefined) throw new CommandError(`broker ${nodeId} has no config '${unknown}'`)
    const configs = entries
      .filter(({ isDefault }) => !isDefault || flags.changed !== true)
      .map(({ name, value, source, isSensitive }) => ({ name, value, source, sensitive: isSensitive }))
      .sort((a, b) => (a.name < b.name ? -1 : 1))
    if (flags.json === true) return printJson({ nodeId, configs })
    return printTable(
      ['CONFIG', 'SOURCE', 'VALUE'],
      configs.map(({ name, source, value, sensitive }) => [
        name,
        source,
        sensitive ? '[hidden]' : (value ?? ''),
      ]),
    )
  })
}

export function runClusterDisks(flags: ClientFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const disks = (await client.admin().describeLogDirs()).map((directory) => ({
      nodeId: directory.nodeId,
      path: directory.path,
      replicas: directory.partitions.length,
      logBytes: directory.partitions.reduce((sum, { bytes }) => sum + bytes, 0),
      freeBytes: nullIfUnknown(directory.usableBytes),
      diskBytes: nullIfUnknown(directory.totalBytes),
    }))
    if (flags.json === true) {
      for (const disk of disks) await printJson(disk)
      return
    }
    await printTable(
      ['BROKER', 'REPLICAS', 'LOGS', 'FREE', 'DISK', 'DIRECTORY'],
      disks.map(({ nodeId, replicas, logBytes, freeBytes, diskBytes, path }) => {
        // An in-memory disk reports the largest safe integer as its size.
        const space = (bytes: number | null) =>
          bytes === null || diskBytes === Number.MAX_SAFE_INTEGER ? '-' : byteSize(bytes)
        return [nodeId, replicas, byteSize(logBytes), space(freeBytes), space(diskBytes), path]
      }),
    )
  })
}
