import { api, array, int16, string } from '../notation.ts'

/**
 * Chooses the SASL mechanism of a connection.
 *
 * Versions: 0 is followed by tokens without a header, each in a frame of its own; 1 by SaslAuthenticate requests.
 * @source KIP-43, KIP-152
 */
export const SaslHandshake = api({
  key: 17,
  name: 'SaslHandshake',
  versions: [0, 1],
  flexible: null,
  request: { mechanism: string },
  response: {
    errorCode: int16,
    mechanisms: array(string),
  },
})
