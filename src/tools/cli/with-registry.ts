/** Runs a command with a client of the chosen schema registry. */
import type { SchemaRegistry } from '../../../client/client.ts'
import { refuseAmbiguous } from './contexts/ambiguity.ts'
import { type ClusterChoice, chooseCluster } from './contexts/cluster-choice.ts'
import { printMessage } from './terminal.ts'
import { type ClientFlags, withClientOptions } from './with-client.ts'

export function withRegistry(
  flags: ClientFlags,
  command: (registry: SchemaRegistry, address: string) => Promise<void>,
): Promise<void> {
  return withClientOptions(flags, async (_, findRegistry) => {
    const { registry, address } = await findRegistry({ usesCluster: false })
    if (flags.changes === 'registry' && flags.registry === undefined)
      announceRegistry(chooseCluster(flags, process.env), address)
    await command(registry, address)
  })
}

/** Names a registry whose address is not on the command line. @throws UsageError if a different one may be meant */
export function announceRegistry(choice: ClusterChoice, address: string): void {
  if (choice.by === '--command-config') return
  if (choice.by !== '--context' && process.env.SCHEMA_REGISTRY_URL) {
    refuseAmbiguous('SCHEMA_REGISTRY_URL', process.env)
    printMessage(`lograft: using ${address} (SCHEMA_REGISTRY_URL)`)
  } else if (choice.by === 'KAFKA_BROKERS') {
    refuseAmbiguous('KAFKA_BROKERS', process.env)
    printMessage(`lograft: using ${address} (the registry of KAFKA_BROKERS)`)
  } else if ('context' in choice) printMessage(`lograft: using ${address} (context ${choice.context})`)
}
