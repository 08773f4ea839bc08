// @slow
/** The consumer protocol and share groups against this build. apache-kafka.test.ts runs the same against Kafka. */
import t from 'tap'
import { clusterFor } from '../../testkit/embedded/fixture.ts'
import { consumerProtocol, quickGroups } from './consumer-protocol.ts'
import { createContext } from './context.ts'
import { defaults } from './defaults.ts'
import { handlers } from './handlers.ts'
import { shareGroups } from './share-groups.ts'

const cluster = await clusterFor(t, { settings: quickGroups })
const context = createContext(cluster.bootstrap.join())
await t.test('the consumer protocol', (t) => consumerProtocol(t, context))
await t.test('defaults', (t) => defaults(t, context))
await t.test('handlers', (t) => handlers(t, context, 'consumer'))
await t.test('share groups', (t) => shareGroups(t, context))
await context.client.close()
