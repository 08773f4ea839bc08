/** ACLs in a cluster of three. Everybody is User:ANONYMOUS, and may do what no ACL names. */
import t from 'tap'
import { nodeWorld } from '../../../src/io/node-world.ts'
import type { Net } from '../../../src/io/world.ts'
import { encodeAclFilter } from '../../../src/protocol/acl-codes.ts'
import { DeleteAcls } from '../../../src/protocol/apis/delete-acls.ts'
import { errorsOf, grant } from '../../handlers/security/secured.ts'
import { standardAuthorizer } from '../../machines/security/acls.ts'
import { NodeClient } from '../../support/node.ts'
import { RealTimeCluster } from '../../support/real-time-cluster.ts'
import { whole } from '../../support/whole.ts'
import { connect, connectTo } from './connect.ts'

const settings = { 'authorizer.class.name': standardAuthorizer, 'allow.everyone.if.no.acl.found': true }
const denial = { principal: 'User:*', operation: 'All', permissionType: 'Deny' } as const
const denied = ['TOPIC_AUTHORIZATION_FAILED']
const { net } = nodeWorld()

const brokers = await RealTimeCluster.start(t, 3, { settings })
const describe = async (client: NodeClient, topic: string) => errorsOf(await client.metadata([topic]))

t.test(
  'the broker that responds to a change enforces it at once, also if it is not the controller',
  async (t) => {
    for (const id of [1, 2, 3]) {
      const client = await connectTo(t, brokers, id)
      const resourceName = `topic${id}`
      await grant(client, { ...denial, resourceName })
      t.strictSame(await describe(client, resourceName), denied)
      const { filterResults } = await client.ask(DeleteAcls, { filters: [encodeAclFilter({ resourceName })] })
      t.match(filterResults[0]?.matchingAcls, whole([{ resourceName }]))
      t.strictSame(await describe(client, resourceName), ['UNKNOWN_TOPIC_OR_PARTITION'])
    }
  },
)

t.test('a restarted broker serves nothing from its stale ACLs', async (t) => {
  await brokers
    .client()
    .admin()
    .createTopics([{ name: 'orders' }])
  await brokers.stop(3)
  await grant(await connectTo(t, brokers, 1), denial)
  brokers.net.isolate('n3')
  // With port 0 a broker listens before it has joined its cluster.
  let onListening: (port: number) => void = () => {}
  const listening = new Promise<number>((resolve) => {
    onListening = resolve
  })
  const observed: Net = {
    connect: (options) => net.connect(options),
    async listen(...args) {
      const opened = await net.listen(...args)
      onListening(opened.port)
      return opened
    },
  }
  const world = { ...nodeWorld(), net: observed, clock: brokers.clock, disk: brokers.diskOf(3).mount() }
  const started = brokers.start(3, { world })
  await t.rejects(new NodeClient(await connect(t, await listening)).metadata(['orders']), /connection closed/)
  brokers.net.healAll()
  await started
  t.strictSame(await describe(await connectTo(t, brokers, 3), 'orders'), denied)
})
