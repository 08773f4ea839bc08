/** The largest topics of each broker that is out of disk space, and the commands that free their space. */
import { useRoute } from '../api/call.ts'
import { defaultPollMs } from '../api/use-query.ts'
import { formatSize } from '../text/format.ts'
import { CopyButton } from '../ui/copy-button.tsx'
import { Card } from '../ui/page.tsx'
import { Notice } from '../ui/states.tsx'
import { Table } from '../ui/table.tsx'
import { NameLink, Size, Text } from '../ui/text.tsx'

/** Longer texts are truncated on the page. The limit is high, so that a suggested command is always shown whole. */
const lengthMax = 2000

export function FullBrokers() {
  const brokers = useRoute('GET /api/cluster/full-brokers', {}, { pollMs: defaultPollMs }).value ?? []
  return (
    <>
      {brokers.map(({ nodeId, otherBytes, logBytes, firstStep, topics }) => (
        <Card key={nodeId} title={`Broker ${nodeId} is out of disk space`}>
          <div class="card-body">
            <Notice tone="bad">
              {otherBytes === null || logBytes === null
                ? 'The broker has not described its disk, so its largest topics are unknown.'
                : `Its disk holds ${formatSize(logBytes)} of topics and ${formatSize(otherBytes)} of other files. ${firstStep ?? ''}`}
            </Notice>
          </div>
          {topics.length > 0 && (
            <Table
              label={`Largest topics of broker ${nodeId}`}
              rows={topics}
              keyOf={({ name }) => name}
              columns={[
                { title: 'Topic', cell: ({ name }) => <NameLink section="topics" name={name} /> },
                { title: 'Size', layout: 'number', cell: ({ bytes }) => <Size bytes={bytes} /> },
                {
                  title: 'To free space',
                  layout: 'wrap',
                  cell: ({ command, explanation }) => (
                    <div class="advice">
                      <Text value={explanation} lengthMax={lengthMax} />
                      {command !== null && (
                        <div class="advice-command">
                          <code>
                            <Text value={command} lengthMax={lengthMax} />
                          </code>
                          <CopyButton label="Copy" text={command} />
                        </div>
                      )}
                    </div>
                  ),
                },
              ]}
            />
          )}
        </Card>
      ))}
    </>
  )
}
