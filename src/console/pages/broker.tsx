/** One broker: its version, disk and configs. */
import { type ResponseFrom, useRoute } from '../api/call.ts'
import { unknownValue } from '../text/format.ts'
import { ConfigTable } from '../ui/config-table.tsx'
import { Page, Stat, Stats } from '../ui/page.tsx'
import { Badge, Loaded } from '../ui/states.tsx'
import { Size, Text } from '../ui/text.tsx'

/** Polls seldom, because each broker lists all its replicas to report its disk. */
export const useBrokers = () => useRoute('GET /api/brokers', {}, { pollMs: 20_000 })

interface DiskSpaceProps {
  readonly broker: ResponseFrom<'GET /api/brokers'>[number] | undefined
  readonly field: 'diskBytes' | 'freeBytes'
}

/** An in-memory disk reports the largest safe integer as its size. */
export function DiskSpace({ broker, field }: DiskSpaceProps) {
  return broker?.diskBytes === Number.MAX_SAFE_INTEGER ? (
    <span>unlimited</span>
  ) : (
    <Size bytes={broker?.[field]} />
  )
}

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
          <DiskSpace broker={broker} field="freeBytes" />
        </Stat>
        <Stat label="Disk size">
          <DiskSpace broker={broker} field="diskBytes" />
        </Stat>
      </Stats>
      <Loaded query={configs}>{(all) => <ConfigTable configs={all} />}</Loaded>
    </Page>
  )
}
