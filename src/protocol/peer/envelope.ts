/**
 * A broker forwards Kafka requests to another one over a connection of their own to its peer port
 * (docs/internals/architecture.md#one-way-in):
 *
 *     dialer   --- handshake, as kind 'forwarded' --->  acceptor
 *              --- envelope ------------------------->
 *              <-- envelopeAccepted ------------------
 *              <== Kafka's protocol, without frames ==>
 *
 * The envelope holds for every request of the connection. Nothing is sent between it and the response, so neither
 * side has unread bytes when the protocol changes.
 * @source KIP-590
 */
import { layout, string } from '../notation.ts'

/** The fields of `RequestOrigin`. Further ones are added as tagged fields. */
export const envelope = layout(
  { listener: string, principal: string, address: string },
  { versions: [0, 0], flexible: 0, name: 'envelope' },
)
