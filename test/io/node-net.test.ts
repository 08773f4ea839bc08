import { Server } from 'node:net'
import t from 'tap'
import { NodeNet } from '../../src/io/node-net.ts'

t.test(
  'another port is tried when the system has given the free port to another process as well',
  async (t) => {
    const { listen } = Server.prototype
    t.teardown(() => {
      Server.prototype.listen = listen
    })
    let refusals = 0
    // On Linux `bind` may give two processes the same free port; `listen` then refuses the second one.
    Server.prototype.listen = function (this: Server, ...rest: unknown[]) {
      if (refusals++ >= 3) return Reflect.apply(listen, this, rest) as Server
      setImmediate(() =>
        this.emit('error', Object.assign(new Error('listen EADDRINUSE'), { code: 'EADDRINUSE' })),
      )
      return this
    } as typeof listen
    const listener = await new NodeNet().listen({ host: '127.0.0.1', port: 0 }, () => {})
    t.equal(refusals, 4)
    refusals = 0
    const { port } = listener
    await t.rejects(
      new NodeNet().listen({ host: '127.0.0.1', port }, () => {}),
      { name: 'Faulted' },
    )
    t.equal(refusals, 1, 'a port that was named is tried once')
    await listener.close()
  },
)
