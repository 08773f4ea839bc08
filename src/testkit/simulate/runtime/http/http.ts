/** Runs Node's own HTTP clients and servers over the simulated network. */
import type { Overrides } from '../overrides.ts'
import type { RealWorkWatch } from '../real-work.ts'
import { VirtualClients } from './clients.ts'
import type { VirtualNetwork } from './network.ts'
import { installServers } from './servers.ts'

export function installHttp(overrides: Overrides, network: VirtualNetwork, watch: RealWorkWatch): void {
  installServers(overrides, network, watch)
  new VirtualClients(network).install(overrides, watch)
  overrides.onRestore(() => network.freeParsers())
}
