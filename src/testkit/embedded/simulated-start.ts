import { ConnectionSocket } from '../../io/connection-socket.ts'
import type { World } from '../../io/world.ts'
import type { StartOptions } from '../../main.ts'

/** The options that keep all of a broker inside a simulated world, so that it follows the seed. None for a real one. */
export function simulatedStart({ clock, net, random }: World): Partial<StartOptions> {
  if (net.isSimulated !== true) return {}
  return {
    peerNet: net,
    clientRuntime: { clock, random },
    samplesOnDemand: true,
    listenHttp(server, host, port) {
      // Omit the Date header, because Node would take it from the real clock.
      server.prependListener('request', (_, response) => (response.sendDate = false))
      return net.listen({ host, port }, (connection) =>
        server.emit('connection', new ConnectionSocket(clock).attach(connection)),
      )
    },
  }
}
