/** Runs Node's own HTTP clients, servers and sockets over the simulated network. */
import { IncomingMessage } from 'node:http'
import type { Overrides } from '../overrides.ts'
import type { RealWorkWatch } from '../real-work.ts'
import { VirtualClients } from './clients.ts'
import type { VirtualNetwork } from './network.ts'
import { installServers } from './servers.ts'
import { installTcp } from './tcp.ts'

export function installHttp(overrides: Overrides, network: VirtualNetwork, watch: RealWorkWatch): void {
  installServers(overrides, network, watch)
  new VirtualClients(network).install(overrides, watch)
  installTcp(overrides, network)
  reportListenerErrors(overrides)
  overrides.onRestore(() => network.freeParsers())
}

/**
 * Node's HTTP parser swallows an error that a 'data' listener throws. This throws the error again in the next tick,
 * outside the parser, where it is an uncaught error and fails the seed.
 */
function reportListenerErrors(overrides: Overrides): void {
  const realPush = Reflect.get(IncomingMessage.prototype, 'push') as (...args: unknown[]) => boolean
  overrides.set(IncomingMessage.prototype, 'push', function push(this: IncomingMessage, ...args: unknown[]) {
    try {
      return realPush.apply(this, args)
    } catch (error) {
      process.nextTick(() => {
        throw error
      })
      return false
    }
  })
}
