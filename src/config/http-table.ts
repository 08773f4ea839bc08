/** The settings of the HTTP port, part of table.ts. src/http/access interprets them. */
import { boolean, row, text } from './row.ts'

export const httpTable = {
  'lograft.http.token.file': text(
    '',
    "A file with a token that HTTP clients can send as 'Authorization: Bearer TOKEN', to act as User:http-token. It turns anonymous access off.",
  ),
  'lograft.http.allow.anonymous': boolean(
    false,
    'Whether HTTP requests without credentials are served, as User:ANONYMOUS, off loopback or on a secured broker. Without an authorizer they can read and change all data.',
  ),
  'lograft.http.allowed.hosts': row(
    'list',
    '',
    "The host names under which HTTP is served without authentication, besides localhost and the broker's own. Set it behind a proxy or a DNS alias; * accepts every name.",
  ),
  'lograft.http.tls': text(
    'auto',
    'Whether HTTP uses TLS: true, false, or auto for when the listener whose host it shares does, or listener.name.http.ssl.* is set.',
    { format: { pattern: /^(auto|true|false)$/i, description: 'auto, true or false' } },
  ),
} as const
