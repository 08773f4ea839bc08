import { api, bytes, int16, nearest64, string } from '../notation.ts'

/**
 * One step of a SASL exchange.
 *
 * Versions: 1 the time after which the client has to authenticate again; 0 ms stands for never.
 * @source KIP-152, KIP-368
 */
export const SaslAuthenticate = api({
  key: 36,
  name: 'SaslAuthenticate',
  versions: [0, 2],
  flexible: 2,
  request: { authBytes: bytes },
  response: {
    errorCode: int16,
    errorMessage: string.nullable,
    authBytes: bytes,
    sessionLifetimeMs: nearest64.since(1).ignorable,
  },
})
