import { ConnectFailed, type Transport } from '../../../client/client.ts'
import { formatAddress } from '../../../client/internal.ts'
import { messageOf } from '../../base/errors.ts'
import type { Clock, Net, Random } from '../../io/world.ts'

/** Lets a client run on a simulated machine. */
export function simulatedTransport(net: Pick<Net, 'connect'>, clock: Clock, random: Random): Transport {
  // The streams differ only in the type of the fault that a close carries.
  const simulated = net as unknown as Transport['net']
  const connect: Transport['net']['connect'] = (options) =>
    simulated.connect(options).catch((cause: unknown) => {
      throw new ConnectFailed(formatAddress(options), messageOf(cause), { cause })
    })
  return { clock, net: { connect }, random }
}
