/** The topic and the clients of one workload on one cluster. */
import type { Sample } from '../benchmark.ts'
import { type Cluster, createTopic, deleteTopic } from '../clusters.ts'
import { untilSettled } from '../usage.ts'
import type { Clients, Load } from './clients.ts'
import { backlog, type ClientLoad, type Workload } from './workloads.ts'

export interface TopicLoad extends ClientLoad, Pick<Workload, 'partitions' | 'fillsDisk'> {}

export interface Session {
  turn(measure: (load: Load) => Promise<Sample>): Promise<Sample>
  close(): Promise<void>
}

/** A producer at full speed would fill the disk, so each of its turns has its own topic. */
export async function openSession(clients: Clients, cluster: Cluster, workload: TopicLoad): Promise<Session> {
  if (!workload.fillsDisk) return await connect(clients, cluster, workload)
  let turns = 0
  return {
    async turn(measure) {
      const session = await connect(clients, cluster, { ...workload, topic: `${workload.topic}-${++turns}` })
      const sample = await session.turn(measure)
      await session.close()
      return sample
    },
    close: () => Promise.resolve(),
  }
}

async function connect(clients: Clients, cluster: Cluster, workload: TopicLoad): Promise<Session> {
  const { topic, partitions } = workload
  const ownsTopic = topic !== backlog.topic
  if (ownsTopic) await createTopic(cluster, topic, partitions)
  const load = await clients.open(workload, cluster.bootstrap)
  await untilSettled(cluster.pids)
  return {
    turn: (measure) => measure(load),
    async close() {
      await load.close()
      if (ownsTopic) await deleteTopic(cluster, topic)
    },
  }
}
