/** The program of the thread that makes the calls of a `FileCaller`. */
import { workerData } from 'node:worker_threads'
import { CallChannel, type CallOutcome, channelStates } from './call-channel.ts'
import { fileCalls } from './file-calls.ts'

const channel = new CallChannel(workerData as SharedArrayBuffer)
const calls = fileCalls(channel.data)

function perform(): CallOutcome {
  const [name, args] = channel.receive() as [keyof typeof calls, unknown[]]
  try {
    return { value: Reflect.apply(calls[name], undefined, args) }
  } catch (error) {
    return { error: { ...(error as object), message: (error as Error).message } }
  }
}

channel.send(channelStates.idle, {})
while (channel.waitWhile(channelStates.idle)) channel.send(channelStates.idle, perform())
