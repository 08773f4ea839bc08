// @needs previous
// @release
/** Protective configs while the controller, or the client, runs the release before they existed. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import t from 'tap'
import { NodeNet } from '../../src/io/node-net.ts'
import { KafkaTools, topicNamed } from '../handlers/configs/kafka-tools.ts'
import { Client } from '../server/fixture.ts'
import { NodeClient } from '../support/node.ts'
import { builds, missingBuilds, peerReleases, ReleaseCluster } from './release-cluster.ts'

const old = peerReleases.find(({ name }) => name === 'd99da572')?.build ?? ''
const edit = { 'max.message.bytes': '2000000' }

t.test(
  'an upgraded broker protects topics, and obeys the command line of 0.9',
  { skip: missingBuilds(old) },
  async (t) => {
    const cluster = await new ReleaseCluster(old).launch(t)
    const run = (...words: string[]) =>
      promisify(execFile)(process.execPath, [old, ...words, '-b', cluster.nodes[0]!.bootstrap])
    await run('queue', 'create', 'jobs')
    await run('topic', 'create', 'ledger', '--config', 'cleanup.policy=snapshot')
    await run('topic', 'alter', 'ledger', '--partitions', '2', '--yes')

    // The restart leaves the role of controller to a broker of 0.9.
    const node = cluster.nodes[0]!
    await cluster.restart(node, builds.current)
    const [host = '', port] = node.bootstrap.split(':')
    const tools = new KafkaTools(
      new NodeClient(
        new Client(await new NodeNet().connect({ host, port: Number(port), timeoutMs: 10_000 })),
      ),
    )
    const queue = await tools.own('jobs')
    t.equal(await tools.strimziReconcile('jobs', edit), 'NONE')
    t.equal(await tools.terraformApply('ledger', edit), 'NONE')
    t.match(await tools.kafbatEdit('ledger', edit), /keeps snapshots/)
    const group = { resourceType: 32, resourceName: 'jobs' }
    t.equal(await tools.replace(group, {}), 'NONE')
    t.match(await tools.describe(group, ['errors.deadletterqueue.topic.name']), [{ value: 'dlq.jobs' }])
    t.strictSame(await tools.own('jobs'), { ...queue, ...edit })
    t.strictSame(await tools.own('ledger'), { 'cleanup.policy': 'snapshot', ...edit })

    for (const other of cluster.nodes.slice(1)) await cluster.restart(other, builds.current)
    t.match((await run('topic', 'describe', 'ledger')).stdout, /lograft.initial.partitions=1/)
    await run('topic', 'alter', 'jobs', '--delete-config', 'lograft.queue')
    await run('topic', 'alter', 'ledger', '--config', 'cleanup.policy=delete')
    // A change through a broker makes it catch up with the controller.
    for (const topic of ['jobs', 'ledger']) await tools.change(topicNamed(topic), edit)
    t.equal((await tools.all('jobs'))['lograft.queue'], 'false')
    t.equal((await tools.all('ledger'))['cleanup.policy'], 'delete')
    t.strictSame(cluster.errors, [])
  },
)
