/** Exits with 0 when the broker in this container is ready, whichever address, port and scheme its HTTP has. */
import { readFileSync } from 'node:fs'
import http from 'node:http'
import https from 'node:https'
import { networkInterfaces } from 'node:os'
import { text } from 'node:stream/consumers'

const timeoutMs = 8000

/** Resolves with null when nothing responds in this protocol. */
function probe(protocol, host, port) {
  // The certificate is for the broker's public name, and the request does not leave the container.
  const options = {
    host,
    port,
    path: '/health/ready',
    headers: { host: 'localhost' },
    rejectUnauthorized: false,
  }
  return new Promise((resolve) => protocol.get(options, resolve).on('error', () => resolve(null)))
}

function exit(isHealthy, message) {
  process.stdout.write(`${message}\n`)
  process.exit(isHealthy ? 0 : 1)
}

// An init process has the broker's flags among its own.
const flags = readFileSync('/proc/1/cmdline', 'utf8').split(/[\0=]/)
if (flags.includes('--no-http')) exit(true, 'not checked: the broker runs with --no-http')
const port = flags.includes('--http-port') ? flags[flags.lastIndexOf('--http-port') + 1] : '8081'
setTimeout(() => exit(false, `no response within ${timeoutMs} ms`), timeoutMs)

// HTTP has the host of the primary listener, which need not include loopback.
for (const { address } of Object.values(networkInterfaces()).flat()) {
  // The broker logs a warning for plain text on a TLS port, and none for the opposite.
  const response = (await probe(https, address, port)) ?? (await probe(http, address, port))
  if (response !== null) exit(response.statusCode === 200, await text(response))
}
exit(false, `nothing listens on port ${port}`)
