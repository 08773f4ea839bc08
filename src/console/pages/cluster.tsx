import { useApi } from '../api.ts'
import { Page, Table } from '../parts.tsx'
import type { Quorum } from './quorum.tsx'

interface ClusterDetails {
  readonly clusterId: string
  readonly controllerId: number
  readonly brokers: readonly {
    nodeId: number
    host: string
    port: number
    rack: string | null
    isReachable: boolean
  }[]
}
export function Cluster() {
  const quorum = useApi<Quorum>('/api/cluster/quorum', 3000)
  return (
    <Page title="Cluster" loaded={useApi<ClusterDetails>('/api/cluster', 3000)}>
      {({ clusterId, controllerId, brokers }) => (
        <>
          <p class="muted">{clusterId}</p>
          <Table
            head={['Broker', 'Address', 'Rack', 'State']}
            rows={brokers.map(({ nodeId, host, port, rack, isReachable }) => [
              `${nodeId}`,
              `${host}:${port}`,
              rack ?? '–',
              isReachable ? (
                nodeId === controllerId ? (
                  'controller'
                ) : (
                  'up'
                )
              ) : (
                <span class="warning">not reachable</span>
              ),
            ])}
          />
          {quorum.value !== null && (
            <>
              <h2>Quorum of the controllers, epoch {quorum.value.epoch}</h2>
              <Table
                head={['Broker', 'Role', 'Log end', 'Lag']}
                rows={[
                  ...quorum.value.voters.map((one) => [
                    `${one.nodeId}`,
                    one.nodeId === quorum.value?.leader ? 'leader' : 'voter',
                    one.logEnd,
                    one.lag,
                  ]),
                  ...quorum.value.observers.map((one) => [`${one.nodeId}`, 'observer', one.logEnd, one.lag]),
                ]}
              />
            </>
          )}
        </>
      )}
    </Page>
  )
}
