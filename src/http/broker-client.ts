import { brokerPrincipal, type RequestOrigin } from '../base/request-origin.ts'
import type { Gateway } from '../gateway/gateway.ts'
import { GatewayClient } from '../gateway/gateway-client.ts'
import type { HttpContext } from './context.ts'

export function newHttpClient(
  gateway: Gateway,
  { onEvent }: HttpContext,
  origin: RequestOrigin,
): GatewayClient {
  return new GatewayClient(gateway, { origin, clientId: 'lograft-http', event: 'http.client', onEvent })
}

/** A client that acts as the broker, because metrics and totals cover all topics, whatever the caller may describe. */
export function newBrokerClient(gateway: Gateway, context: HttpContext): GatewayClient {
  const principal = brokerPrincipal(gateway.nodeId)
  return newHttpClient(gateway, context, { listener: 'HTTP', principal, address: '127.0.0.1' })
}
