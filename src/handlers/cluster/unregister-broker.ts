/** UnregisterBroker: removes a broker without replicas from the cluster for good. */
import { UnregisterBroker } from '../../protocol/apis/unregister-broker.ts'
import { handler } from '../handler.ts'
import { catchRefused, noError } from '../request-parts.ts'
import { unregisterBrokerAccess } from './access.ts'

export const unregisterBrokerHandler = handler(
  UnregisterBroker,
  unregisterBrokerAccess,
  ({ brokerId }, { broker }) =>
    catchRefused(
      async () => {
        await broker.controller.unregisterBroker(brokerId)
        return noError
      },
      (error) => error,
    ),
)
