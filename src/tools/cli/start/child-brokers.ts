/** What `lograft start --brokers` and `lograft dev` need to run several brokers as child processes. */
import { type AddressInfo, createServer, type Server } from 'node:net'
import { givenNodeFlags, heapFlagBytes, heapLimit, memoryLimit } from '../../../io/node-limits.ts'
import { threadFile } from '../../../io/package-files.ts'
import { type ChildBroker, type ForkOptions, forkBroker } from '../../supervisor/child-broker.ts'
import { initialHeapFlags } from '../../supervisor/heap-flags.ts'
import { brokerMemoryBytesMin } from '../../supervisor/layout.ts'
import { CommandError, UsageError } from '../errors.ts'
import type { BrokerOptions } from '../start-options.ts'
import type { BrokerLaunch } from './supervised-process.ts'

/** @param scrapeHost present for the brokers of a host, which share their metrics and their readiness */
export function forkConfiguredBroker(
  options: BrokerOptions,
  { brokers, logLevel }: Pick<BrokerLaunch, 'brokers' | 'logLevel'>,
  scrapeHost?: ForkOptions<BrokerLaunch>['scrapeHost'],
): ChildBroker {
  const isOfHost = scrapeHost !== undefined
  const heap = { memoryBytes: memoryLimit() / brokers, heapBytes: heapLimit(), nodeFlags: givenNodeFlags() }
  return forkBroker<BrokerLaunch>({
    program: threadFile('tools/cli/start/host-broker.ts'),
    nodeFlags: [...process.execArgv, ...heapFlags(brokers), ...(isOfHost ? initialHeapFlags(heap) : [])],
    launch: {
      options: { ...options, settings: options.settings.snapshot() },
      brokers,
      isOfHost,
      logLevel,
    },
    scrapeHost: scrapeHost ?? (async () => []),
  })
}

/** @throws UsageError */
export function checkMemory(flag: string, count: number): void {
  const [has, needs] = [memoryLimit(), brokerMemoryBytesMin].map((bytes) => Math.floor(bytes / 2 ** 20))
  if (memoryLimit() / count < brokerMemoryBytesMin)
    throw new UsageError(
      `${flag} ${count} needs ${needs} MiB of memory for each, and there are ${has} MiB in all`,
    )
}

/** Replaces each 0 with a free port, so that a broker keeps its ports when it is restarted. */
export async function withFreePorts(slots: readonly (readonly number[])[]): Promise<number[][]> {
  const servers: Server[] = []
  const freePort = (): Promise<number> =>
    new Promise((resolve, reject) => {
      const server = createServer((socket) => socket.destroy())
      servers.push(server)
      server.once('error', (error) => reject(new CommandError(`no free port was found: ${error.message}`)))
      server.listen({ host: '127.0.0.1', port: 0, exclusive: true }, () =>
        resolve((server.address() as AddressInfo).port),
      )
    })
  try {
    return await Promise.all(slots.map((ports) => Promise.all(ports.map(async (port) => port || freePort()))))
  } finally {
    await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))))
  }
}

/** Node would size each heap for the whole machine. Half of a broker's share leaves the rest to its buffers. */
function heapFlags(count: number): string[] {
  const bytes = Math.min(heapLimit(), memoryLimit() / count / 2)
  return heapFlagBytes() !== null ? [] : [`--max-old-space-size=${Math.floor(bytes / 2 ** 20)}`]
}
