/** `crypto.subtle` has no blocking form, so a thread with an event loop of its own runs it while this one waits. */
import { MessageChannel, type MessagePort, receiveMessageOnPort } from 'node:worker_threads'
import { startScriptThread } from '../../../../io/worker-thread.ts'

interface Thread {
  readonly port: MessagePort
  /** Its only element becomes 1 when the reply has been posted. */
  readonly replied: Int32Array
}

type Reply =
  { readonly value: unknown } | { readonly name: string; readonly message: string; readonly code: unknown }

const waitMsMax = 120_000
const source = `
const { port, replied } = require('node:worker_threads').workerData
const { subtle } = require('node:crypto').webcrypto
port.on('message', async ({ method, args }) => {
  try {
    port.postMessage({ value: await subtle[method](...args) })
  } catch ({ name, message, code }) {
    port.postMessage({ name, message, code })
  }
  Atomics.store(replied, 0, 1)
  Atomics.notify(replied, 0)
})`

/** It starts with the first call, and does not keep the process alive. */
let thread: Thread | null = null

export function callSubtle(method: string, args: readonly unknown[]): unknown {
  thread ??= startThread()
  const { port, replied } = thread
  Atomics.store(replied, 0, 0)
  port.postMessage({ method, args })
  // The notification for the previous call may come late.
  while (Atomics.load(replied, 0) === 0) {
    if (Atomics.wait(replied, 0, 0, waitMsMax) !== 'timed-out') continue
    port.close()
    thread = null
    throw new Error(`simulate: crypto.subtle.${method} did not complete in ${waitMsMax} ms of real time`)
  }
  const reply = receiveMessageOnPort(port)?.message as Reply
  if ('value' in reply) return reply.value
  const { name, message, code } = reply
  throw name === 'TypeError'
    ? Object.assign(new TypeError(message), { code })
    : new DOMException(message, name)
}

function startThread(): Thread {
  const { port1, port2 } = new MessageChannel()
  const replied = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))
  const workerData = { port: port2, replied }
  startScriptThread(source, workerData)
  return { port: port1, replied }
}
