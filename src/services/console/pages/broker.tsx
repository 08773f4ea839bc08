/** One broker: its version, disk and configs. */
import { useRoute } from '../api/call.ts'
import { unknownValue } from '../text/format.ts'
import { ConfigTable } from '../ui/config-table.tsx'
import { Page, Stat, Stats } from '../ui/page.tsx'
import { Badge, Loaded } from '../ui/states.tsx'
import { Size, Text } from '../ui/text.tsx'

/** Polls seldom, because each broker lists all its replicas to report its disk. */
export const useBrokers = () => useRoute('GET /api/brokers', {}, { pollMs: 20_000 })

export function BrokerPage({ id }: { id: string }) {
  const broker = useBrokers().value?.find(({ nodeId }) => nodeId === Number(id))
  const configs = useRoute('GET /api/brokers/:id/configs', { params: { id: Number(id) } })
  return (
    <Page
      title={`Broker ${id}`}
      parent="Cluster"
      badges={broker?.isReachable === false && <Badge tone="bad">Unreachable</Badge>}
    >
      <Stats>
        <Stat label="Version">
          <Text value={broker?.version ?? unknownValue} />
        </Stat>
        <Stat label="Free disk">
          <Size bytes={broker?.freeBytes} />
        </Stat>
        <Stat label="Disk size">
          <Size bytes={broker?.diskBytes} />
        </Stat>
      </Stats>
      <Loaded query={configs}>{(all) => <ConfigTable configs={all} />}</Loaded>
    </Page>
  )
}
