/** The latencies of each broker, and why a broker is slow or degraded. */
import type { ResponseFrom } from '../api/call.ts'
import { formatDuration } from '../text/format.ts'
import { Card } from '../ui/page.tsx'
import { Badge, Message, Notice } from '../ui/states.tsx'
import { Table } from '../ui/table.tsx'

type BrokerStats = ResponseFrom<'GET /api/stats/cluster'>['brokers'][number]

const causeLabels: Readonly<Record<string, string>> = {
  cpu: 'Short of CPU',
  load: 'Overloaded',
  disk: 'Slow disk',
  link: 'Slow link',
  frozen: 'Frozen',
}

export function SlownessBadges({ broker }: { broker: BrokerStats | undefined }) {
  return (
    <>
      {broker?.slowCause && <Badge tone="bad">{causeLabels[broker.slowCause] ?? 'Slow'}</Badge>}
      {broker?.degradedBy && <Badge tone="warning">Degraded</Badge>}
    </>
  )
}

export function Latencies({ brokers }: { brokers: readonly BrokerStats[] }) {
  // A single broker has no peers to compare itself with, and measures nothing.
  if (brokers.length < 2) return null
  const explanations = brokers.flatMap(({ explanation }) => explanation ?? [])
  return (
    <Card title="Latencies" aside={<span class="muted">Last 10 seconds</span>}>
      {explanations.length > 0 && (
        <div class="card-body">
          {explanations.map((text) => (
            <Notice key={text} tone="warning">
              <Message text={text} />
            </Notice>
          ))}
        </div>
      )}
      <Table
        label="Latencies"
        rows={brokers}
        keyOf={({ nodeId }) => nodeId}
        columns={[
          { title: 'Broker', layout: 'wrap', cell: ({ nodeId }) => <b>{nodeId}</b> },
          { title: 'Event loop', layout: 'number', cell: ({ loopDelayMs }) => formatDuration(loopDelayMs) },
          { title: 'Sync', layout: 'number', cell: ({ syncMs }) => formatDuration(syncMs) },
          { title: 'Round trip', layout: 'number', cell: ({ roundTripMs }) => formatDuration(roundTripMs) },
          {
            title: 'Spikes',
            layout: 'number',
            isOptional: true,
            cell: ({ spikeMs }) => formatDuration(spikeMs),
          },
        ]}
      />
    </Card>
  )
}
