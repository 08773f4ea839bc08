/**
 * Makes the synchronous calls of file-calls.ts. A thread cannot leave a system call that waits for a hung device, so
 * after `limitWaits` another thread makes them, and the event loop waits for that thread with a timeout.
 */
import { asError, DiskHung } from '../base/errors.ts'
import { CallChannel, type CallOutcome, channelStates } from './call-channel.ts'
import type { CallThreadData } from './call-thread.ts'
import { closeDescriptor } from './close-descriptor.ts'
import { openProbe } from './descriptor-probe.ts'
import { fileCalls } from './file-calls.ts'
import { threadFile } from './package-files.ts'
import { startBlockingThread } from './worker-thread.ts'
import type { WaitLimit } from './world.ts'

type Calls = ReturnType<typeof fileCalls>

const directCalls = fileCalls(Buffer.alloc(0))
/** A wait consists of this many timeouts, so that a pause of the whole process uses up only one of them. */
const slices = 8

export class FileCaller {
  #channel: CallChannel | null = null
  #limitMs = Infinity
  #overdue: keyof Calls | null = null

  /** The memory that `read` and `write` use; null while calls are made directly, as they are until the thread runs. */
  get data(): Buffer | null {
    const channel = this.#channel
    return channel === null || channel.state === channelStates.unavailable ? null : channel.data
  }

  /** See `Disk.limitWaits`. */
  limitWaits(limitMs: number, onFailure: (cause: Error) => void = () => {}): WaitLimit {
    const channel = new CallChannel()
    this.#channel = channel
    this.#limitMs = limitMs
    const stop = startCallThread(channel, (cause) => {
      channel.send(channelStates.unavailable, { error: { message: 'the thread for file calls has exited' } })
      if (this.#channel === channel) onFailure(cause)
    })
    return {
      poll: () => this.#poll(channel),
      lift: () => {
        this.#channel = null
        stop()
      },
    }
  }

  /** @throws DiskHung while a call is overdue */
  checkIdle(): void {
    if (this.#overdue !== null) throw new DiskHung(this.#overdue)
  }

  /** @throws DiskHung, or the error of node:fs */
  call<Name extends keyof Calls>(name: Name, ...args: Parameters<Calls[Name]>): ReturnType<Calls[Name]> {
    this.checkIdle()
    const channel = this.#channel
    if (channel === null || this.data === null) return Reflect.apply(directCalls[name], undefined, args)
    channel.send(channelStates.calling, [name, args])
    for (let slice = 0; slice < slices; slice++) {
      if (!channel.waitWhile(channelStates.calling, this.#limitMs / slices)) continue
      const { value, error } = channel.receive() as CallOutcome
      if (error !== undefined) throw Object.assign(new Error(), error)
      return value as ReturnType<Calls[Name]>
    }
    this.#overdue = name
    throw new DiskHung(name)
  }

  #poll(channel: CallChannel): ReturnType<WaitLimit['poll']> {
    if (this.#overdue === null) return 'done'
    if (channel.state === channelStates.calling) return 'running'
    const { value, error } = channel.receive() as CallOutcome
    // The caller has given up, so nobody else would close a descriptor that the call has returned.
    if ((this.#overdue === 'open' || this.#overdue === 'unlink') && typeof value === 'number')
      closeDescriptor(value)
    this.#overdue = null
    return error === undefined ? 'done' : Object.assign(new Error(), error)
  }
}

/** Starts the thread, which marks the channel as available only if it can use the event loop's file descriptors. */
function startCallThread({ memory }: CallChannel, onExit: (cause: Error) => void): () => void {
  try {
    const data: CallThreadData = { memory, probe: openProbe() }
    return startBlockingThread(threadFile('io/call-thread.ts'), 'lograft-files', data, (cause) => {
      closeDescriptor(data.probe.fd)
      onExit(cause)
    })
  } catch (error) {
    onExit(asError(error))
    return () => {}
  }
}
