/** Measures a broker's stalls as its Kafka clients feel them, on a thread that the load generator cannot delay. */
import { once } from 'node:events'
import { connect } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { parentPort, workerData } from 'node:worker_threads'

const apiVersions = Buffer.from('0000000a0012000000000001ffff', 'hex')
const { hostname, port } = new URL(`kafka://${workerData}`)
const socket = connect({ host: hostname, port: Number(port), noDelay: true })
let longestMs = 0
let isAsked = false
// Each message is answered with the longest wait since the one before.
parentPort?.on('message', () => {
  isAsked = true
})
for (;;) {
  const startMs = performance.now()
  socket.write(apiVersions)
  await once(socket, 'data')
  longestMs = Math.max(longestMs, performance.now() - startMs)
  if (isAsked) {
    parentPort?.postMessage(longestMs)
    longestMs = 0
    isAsked = false
  }
  await setTimeout(1)
}
