/** The program of the thread that makes the calls of a `FileCaller`. */
import { workerData } from 'node:worker_threads'
import { CallChannel, type CallOutcome, channelStates } from './call-channel.ts'
import { type DescriptorProbe, isShared } from './descriptor-probe.ts'
import { fileCalls } from './file-calls.ts'

export interface CallThreadData {
  readonly memory: SharedArrayBuffer
  readonly probe: DescriptorProbe
}

const { memory, probe } = workerData as CallThreadData
if (!isShared(probe)) throw new Error('the threads of this runtime do not share file descriptors')

const channel = new CallChannel(memory)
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
