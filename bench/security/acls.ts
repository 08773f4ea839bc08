/**
 * The cost of 10,000 ACLs: the same requests before and after they are created, as a principal that is no super
 * user. The requests are small, so authorization is as large a part of them as it can be.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { Client, type NewAcl } from '../../client/client.ts'
import { Metadata } from '../../src/protocol/apis/metadata.ts'
import { Produce } from '../../src/protocol/apis/produce.ts'
import { BatchBuilder } from '../../src/records/records.ts'
import { BrokerProcess } from '../broker-process.ts'
import { frameOf } from '../load/connection.ts'
import { Flood } from '../load/flood.ts'
import { inTurns, medianOf } from '../load/sample.ts'
import { startKafka } from '../peers/kafka.ts'
import type { Peer } from '../peers/peer.ts'
import type { Row, Suite } from '../report.ts'
import { cpuSecondsOf } from '../usage.ts'

type Measured = Pick<Peer, 'bootstrap' | 'pids'>

/** Kafka's own requests are anonymous too, and the cluster has no ACLs that would stop them. */
const settings = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true',
}

const topics = Array.from({ length: 100 }, (_, at) => `team${at}.events`)
const own: NewAcl = {
  resourceType: 'Topic',
  resourceName: 'team',
  patternType: 'Prefixed',
  principal: 'User:ANONYMOUS',
  operation: 'All',
}

/** Of other principals: 1% wildcards, 39% prefixes and 60% literal names. Ten or more apply to each topic. */
const others = Array.from({ length: 9999 }, (_, at): NewAcl => {
  const acl = {
    resourceType: 'Topic',
    principal: `User:service${at}`,
    operation: at % 2 === 0 ? 'Read' : 'Write',
  } as const
  if (at < 100) return { ...acl, resourceName: '*' }
  if (at < 4000) return { ...acl, resourceName: `team${at % 1000}.`, patternType: 'Prefixed' }
  return { ...acl, resourceName: `team${at % 1000}.events` }
})

function requests(): Record<string, Buffer[]> {
  const builder = new BatchBuilder({ codec: 'none' })
  builder.append({ timestamp: Date.now(), key: null, value: Buffer.alloc(100), headers: [] })
  const partitionData = [{ index: 0, records: [builder.build()] }]
  return {
    'produce one record of 100 B': topics
      .slice(0, 10)
      .map((name) =>
        frameOf(Produce, 9, { acks: 1, timeoutMs: 30_000, topicData: [{ name, partitionData }] }),
      ),
    [`metadata of all ${topics.length} topics`]: [frameOf(Metadata, 12, { topics: null })],
  }
}

export const aclCost =
  (classPath: string): Suite =>
  async ({ isQuick }) => {
    const lograft = await BrokerProcess.start(settings)
    let kafka: Peer | undefined
    try {
      kafka = await startKafka(classPath, 1, { settings })
      return await compare({ bootstrap: lograft.bootstrap, pids: [lograft.pid] }, kafka, isQuick)
    } finally {
      await Promise.all([lograft.stop(), kafka?.stop()])
    }
  }

async function compare(ours: Measured, theirs: Measured, isQuick: boolean): Promise<Row[]> {
  const rows: Row[] = []
  // Neither broker syncs each batch, which is Kafka's default.
  const configs = { 'flush.messages': '9223372036854775807' }
  for (const broker of [ours, theirs])
    await withClient(broker, (client) =>
      client.admin().createTopics(topics.map((name) => ({ name, configs }))),
    )
  let count = 0
  for (const acls of [[own], others]) {
    count += acls.length
    for (const broker of [ours, theirs]) await withClient(broker, (client) => addAcls(client, acls, count))
    for (const [request, frames] of Object.entries(requests())) {
      const turn = (broker: Measured) => () => measure(broker, frames, isQuick ? 500 : 3000)
      const { lograft, peer } = await inTurns(isQuick ? 1 : 3, { lograft: turn(ours), peer: turn(theirs) })
      rows.push({
        request,
        ACLs: count,
        'lograft requests/s': Math.round(medianOf(lograft, 'perSecond')),
        'Kafka requests/s': Math.round(medianOf(peer, 'perSecond')),
        'lograft CPU µs/request': medianOf(lograft, 'cpuMicroseconds').toFixed(1),
        'Kafka CPU µs/request': medianOf(peer, 'cpuMicroseconds').toFixed(1),
      })
    }
  }
  return rows.sort((a, b) => String(a.request).localeCompare(String(b.request)))
}

/** The load does not read responses, so this makes sure that its requests are allowed. */
async function addAcls(client: Client, acls: readonly NewAcl[], total: number): Promise<void> {
  const admin = client.admin({ timeoutMs: 60_000 })
  await admin.createAcls(acls)
  for (let left = 100; (await admin.describeAcls()).length < total; left--) {
    if (left === 0) throw new Error(`the broker does not list ${total} ACLs`)
    await sleep(100)
  }
  await using producer = client.producer()
  await producer.sendAll(topics.map((topic) => ({ topic, value: 'allowed' })))
}

async function measure({ bootstrap, pids }: Measured, frames: readonly Buffer[], durationMs: number) {
  const [cpuBefore, startMs] = [cpuSecondsOf(pids), performance.now()]
  const flood = await Flood.begin({ bootstrap, frames, connections: 4, inFlight: 8 })
  await sleep(durationMs)
  flood.stop()
  return {
    perSecond: flood.answered / ((performance.now() - startMs) / 1000),
    cpuMicroseconds: ((cpuSecondsOf(pids) - cpuBefore) * 1e6) / flood.answered,
  }
}

async function withClient({ bootstrap }: Measured, use: (client: Client) => Promise<unknown>): Promise<void> {
  await using client = new Client({ bootstrap })
  await use(client)
}
