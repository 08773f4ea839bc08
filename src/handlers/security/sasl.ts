/**
 * SaslHandshake and SaslAuthenticate on a connection that has no exchange to run: its listener does not use SASL, or it
 * has authenticated already. The exchange itself belongs to the connection (server/session.ts).
 */

import { errorCode } from '../../base/error-codes.ts'
import { SaslAuthenticate } from '../../protocol/apis/sasl-authenticate.ts'
import { SaslHandshake } from '../../protocol/apis/sasl-handshake.ts'
import { unrestricted } from '../access.ts'
import { handler } from '../handler.ts'

export const saslHandshakeHandler = handler(SaslHandshake, unrestricted, () => ({
  errorCode: errorCode('ILLEGAL_SASL_STATE'),
  mechanisms: [],
}))

export const saslAuthenticateHandler = handler(SaslAuthenticate, unrestricted, () => ({
  errorCode: errorCode('ILLEGAL_SASL_STATE'),
  errorMessage: 'SaslAuthenticate request received after successful authentication',
  authBytes: Buffer.alloc(0),
  sessionLifetimeMs: 0,
}))
