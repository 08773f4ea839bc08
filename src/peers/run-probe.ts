/** Finds out which run of a broker listens at an address, with a handshake that changes nothing on either side. */
import type { Clock, Connection } from '../io/world.ts'
import { HandshakeRefused } from './broker-identity.ts'
import { Channel, type ChannelOwner } from './channel.ts'
import { Dialer } from './handshake.ts'
import type { LocalPeer } from './local-peer.ts'

export interface RunProbeOptions {
  readonly clock: Clock
  readonly local: LocalPeer
  readonly nodeId: number
  readonly timeoutMs: number
}

/** Closes the connection, and resolves as `PeerNetwork.runAt`. */
export function probeRun(
  connection: Connection,
  { clock, local, nodeId, timeoutMs }: RunProbeOptions,
): Promise<string | null> {
  return new Promise((resolve) => {
    const dialer = new Dialer(local, nodeId, 'admission', connection.sessionKey)
    let runId: string | null = null
    const owner: ChannelOwner = {
      frameReceived({ head }) {
        const { result } = dialer.receive(head)
        if (result === null) return
        if (result.identity.clusterId !== '') runId = result.identity.runId ?? ''
        channel.destroy('the probe is complete')
      },
      channelClosed(_reason, fault) {
        timer.cancel()
        // A broker of this cluster that has this broker's id refuses it before it names its run.
        const isTwin = fault instanceof HandshakeRefused && fault.reason === 'node'
        resolve(isTwin ? '' : runId)
      },
    }
    const channel = new Channel(connection, { owner, clock, queueBytesMax: 0 })
    const timer = clock.setTimer(timeoutMs, () => channel.destroy('there was no response'))
    channel.send(dialer.hello())
  })
}
