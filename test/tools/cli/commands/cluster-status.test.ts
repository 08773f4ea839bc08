// @slow
/** `lograft cluster status`, against this build, or the Kafka cluster that LOGRAFT_TEST_BOOTSTRAP names. */
import t from 'tap'
import { bootstrap } from '../../../support/process-cluster.ts'
import { whole } from '../../../support/whole.ts'
import { commandsFor } from '../executable.ts'

const address = await bootstrap(t)
const { run, json } = commandsFor(address)

t.test('cluster status', async (t) => {
  const [status] = await json('cluster', 'status')
  t.match(
    status,
    whole({
      clusterId: String,
      controllerId: Number,
      brokers: [{ nodeId: Number, host: String, port: Number, leads: Number, hosts: Number }],
      topics: Number,
      partitions: Number,
      leaderless: [],
      underReplicated: [],
      reassignments: [],
    }),
  )
  t.match(
    (await run('cluster', 'status')).stdout,
    /all have a leader, all replicas are in sync\n\nBROKER +ADDRESS +RACK +LEADS +PREFERRED +HOSTS +BEHIND\n/,
  )
})
