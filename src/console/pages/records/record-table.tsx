import type { ComponentChildren } from 'preact'
import { linkWith } from '../../address.ts'
import { formatCount, formatTime } from '../../text/format.ts'
import { visibleText } from '../../text/visible.ts'
import { Badge } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { Count, Size, Snippet } from '../../ui/text.tsx'
import { type Content, recordId, type ShownRecord } from './shown-record.ts'

function ContentSnippet({ content }: { content: Content }) {
  return (
    <>
      {content.mismatch !== undefined && (
        <span title={visibleText(content.mismatch)}>
          <Badge tone="warning">Schema mismatch</Badge>{' '}
        </span>
      )}
      {content.mismatch === undefined && content.error !== undefined && (
        <span title={visibleText(content.error)}>
          <Badge tone="warning">Not decoded</Badge>{' '}
        </span>
      )}
      {content.encoding === 'base64' && (
        <>
          <Badge>Base64</Badge>{' '}
        </>
      )}
      <Snippet text={content.text} isJson={content.isJson} />
    </>
  )
}

export const nullContent = <i class="muted">null</i>

export const offsetColumn: Column<ShownRecord> = {
  title: 'Offset',
  layout: 'number',
  cell: (record) => (
    <a
      href={linkWith({ record: recordId(record) })}
      aria-label={`Offset ${formatCount(record.offset)} of partition ${record.partition}`}
    >
      {formatCount(record.offset)}
    </a>
  ),
}

export const partitionColumn: Column<ShownRecord> = {
  title: 'Partition',
  layout: 'number',
  isOptional: true,
  cell: ({ partition }) => partition,
}

export const keyColumn: Column<ShownRecord> = {
  title: 'Key',
  cell: ({ key }) => (
    <span class="clip">{key === null ? nullContent : <ContentSnippet content={key} />}</span>
  ),
}

export const valueColumn: Column<ShownRecord> = {
  title: 'Value',
  layout: 'fill',
  cell: ({ value }) => (value === null ? <Badge>Tombstone</Badge> : <ContentSnippet content={value} />),
}

const columns: readonly Column<ShownRecord>[] = [
  offsetColumn,
  partitionColumn,
  {
    title: 'Time',
    isOptional: true,
    cell: ({ timestamp }) => <span class="muted">{formatTime(timestamp)}</span>,
  },
  keyColumn,
  valueColumn,
  {
    title: 'Headers',
    layout: 'number',
    isOptional: true,
    cell: ({ headers }) => <Count value={headers.length} />,
  },
  { title: 'Size', layout: 'number', isOptional: true, cell: ({ value }) => <Size bytes={value?.bytes} /> },
]

export function RecordTable({
  records,
  empty,
}: {
  records: readonly ShownRecord[]
  empty: ComponentChildren
}) {
  return (
    <div class="records">
      <Table label="Records" columns={columns} rows={records} keyOf={recordId} empty={empty} />
    </div>
  )
}
