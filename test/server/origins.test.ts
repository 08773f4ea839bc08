import t from 'tap'
import { unrestricted } from '../../src/handlers/access.ts'
import { handler, type RequestContext } from '../../src/handlers/handler.ts'
import { pipe } from '../../src/io/pipe.ts'
import { Heartbeat } from '../../src/protocol/apis/heartbeat.ts'
import { whole } from '../support/whole.ts'
import { Client, startServer } from './fixture.ts'

t.test(
  'handlers see the origin of each connection, and only Kafka clients count as max.connections',
  async (t) => {
    const contexts: RequestContext[] = []
    const beat = handler(Heartbeat, unrestricted, (_, context) => {
      contexts.push(context)
      return { errorCode: 0 }
    })
    const { server, clock, client } = await startServer([beat], {
      'max.connections': 1,
      'max.connections.per.ip': 1,
    })
    const [[local, localEnd], [forwarded, forwardedEnd]] = [pipe(clock), pipe(clock)]
    server.acceptLocal(localEnd, { listener: 'REGISTRY', principal: 'Broker:1', address: '127.0.0.1' })
    server.acceptForwarded(forwardedEnd, { listener: 'HTTP', principal: 'User:alice', address: '192.0.2.7' })
    const clients = [new Client(local), new Client(forwarded), await client()]
    for (const one of clients) {
      one.ask(Heartbeat, 4, { groupId: 'g', generationId: 1, memberId: 'm' })
      await one.answer(Heartbeat, 4)
    }
    t.match(
      contexts,
      whole([
        { listener: 'REGISTRY', principal: 'Broker:1', clientHost: '/127.0.0.1' },
        { listener: 'HTTP', principal: 'User:alice', clientHost: '/192.0.2.7' },
        { listener: 'PLAINTEXT', principal: 'User:ANONYMOUS' },
      ]),
    )
    t.equal(server.connections, 1)
    await Promise.all([server.close(1000), ...clients.map(({ closed }) => closed)])
    const [late, lateEnd] = pipe(clock)
    server.acceptLocal(lateEnd, { listener: 'HTTP', principal: 'User:ANONYMOUS', address: '127.0.0.1' })
    t.equal(await new Client(late).frame(), null, 'a server that has stopped closes the connection')
  },
)
