/** The program of a thread that makes the calls of a `ThreadedDirectoryStore`. */
import { isError } from '../../base/errors.ts'
import { codeOf } from '../../io/directories.ts'
import { blockingWorld } from '../../io/node-world.ts'
import { StoreFaulted } from '../../io/object-store.ts'
import { serveThread } from '../../io/serve-thread.ts'
import { DirectoryStore } from './directory-store.ts'
import type { StoreOutcome, StoreResult, StoreTask } from './threaded-directory-store.ts'

const world = blockingWorld()

async function perform({ url, root, call }: StoreTask): Promise<StoreResult> {
  const store = new DirectoryStore(world, url, root)
  switch (call.type) {
    case 'put':
      return await store.put(call.key, [Buffer.from(call.bytes)]).then(() => null)
    case 'get': {
      const into = new Uint8Array(call.length)
      return into.subarray(0, await store.get(call.key, Buffer.from(into.buffer), call.position))
    }
    case 'remove':
      return await store.remove(call.keys).then(() => null)
    case 'list':
      return await store.list(call.prefix, call.after)
  }
}

serveThread<StoreTask, StoreOutcome>((task, respond) => {
  perform(task).then(
    (result) => respond({ result }, result instanceof Uint8Array ? [result.buffer] : []),
    (error: unknown) => {
      if (!(error instanceof StoreFaulted)) throw error
      const { failure, operation, cause } = error
      const system = isError(cause) ? { message: cause.message, code: codeOf(error) } : null
      respond({ fault: { failure, operation, system } })
    },
  )
})
