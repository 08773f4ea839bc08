// Stands in for the payment provider, which charges once for each idempotency key.
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'

export function createProvider(onCharge) {
  const keys = new Set()
  async function respond(request, response) {
    // The caller may crash in the middle of its request.
    const charge = await json(request).catch(() => null)
    if (charge === null) return response.writeHead(400).end()
    const key = request.headers['idempotency-key']
    if (key === undefined || !keys.has(key)) onCharge(charge)
    keys.add(key)
    response.writeHead(201).end()
  }
  return createServer((request, response) => void respond(request, response))
}
