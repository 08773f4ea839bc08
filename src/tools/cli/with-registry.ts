/** Runs a command with a client of the chosen schema registry. */
import type { SchemaRegistry } from '../../../client/client.ts'
import { refuseAmbiguous } from './contexts/ambiguity.ts'
import { type ClusterChoice, chooseCluster, defaultRegistry } from './contexts/cluster-choice.ts'
import { registryTargets } from './contexts/target-kinds.ts'
import { RegistryCodecs } from './registry-codecs.ts'
import { printMessage } from './terminal.ts'
import { type ClientFlags, withClientOptions } from './with-client.ts'

export function withRegistry(
  flags: ClientFlags,
  command: (registry: SchemaRegistry, address: string) => Promise<void>,
): Promise<void> {
  return withClientOptions(flags, async (_, settings) => {
    const choice = chooseCluster(flags, process.env)
    // A cluster that the user has chosen never gets the local registry by default.
    const isLocal = settings === undefined && choice.by === 'default'
    const url = flags.registry ?? (isLocal ? defaultRegistry : undefined)
    const registry = new RegistryCodecs(url, settings).connect()
    const address = String(url ?? settings?.().url)
    if (flags.changes === 'registry' && url === undefined) await announceRegistry(choice, address)
    await command(registry, address)
  })
}

/** Names a registry whose address is not on the command line. @throws UsageError if a different one may be meant */
async function announceRegistry(choice: ClusterChoice, address: string): Promise<void> {
  if (choice.by === '--command-config') return
  if (choice.by !== '--context' && process.env.SCHEMA_REGISTRY_URL) {
    await refuseAmbiguous(registryTargets(), process.env)
    printMessage(`lograft: using ${address} (SCHEMA_REGISTRY_URL)`)
  } else if ('context' in choice) printMessage(`lograft: using ${address} (context ${choice.context})`)
}
