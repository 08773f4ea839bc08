/** Dead letters: why they failed, and which of them to replay or dismiss. */

import { useState } from 'preact/hooks'
import { linkTo, linkWith, navigate } from '../../address.ts'
import { useDenial, useWriteDenials } from '../../api/rights.ts'
import { formatTime } from '../../text/format.ts'
import { CopyButton } from '../../ui/copy-button.tsx'
import { DialogButton } from '../../ui/dialog.tsx'
import { Checkbox } from '../../ui/fields.tsx'
import { Badge, Notice } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { CodeBlock, Text } from '../../ui/text.tsx'
import { DismissDialog, dismissRoute } from './dismiss-dialog.tsx'
import { isOnlyPending } from './record-options.tsx'
import { keyColumn, offsetColumn, partitionColumn, valueColumn } from './record-table.tsx'
import { originOf, ReplayDialog } from './replay-dialog.tsx'
import { marksRoute, useIsReplayed } from './replay-marks.ts'
import { type DeadLetter, recordId, type ShownRecord } from './shown-record.ts'

const isReplayable = ({ deadLetter }: ShownRecord): boolean => deadLetter?.refusal === null

function Origin({
  letter: { topic, partition, offset },
  label = topic,
}: {
  letter: DeadLetter
  label?: string
}) {
  const record = partition === null || offset === null ? null : recordId({ partition, offset })
  return (
    <a href={linkTo('topics', topic, { record })}>
      <Text value={label} />
    </a>
  )
}

export function FailureNotice({ letter }: { letter: DeadLetter }) {
  const { group, reason, refusal } = letter
  return (
    <Notice tone="warning">
      <p>
        This record of <Origin letter={letter} /> failed
        {group !== null && (
          <>
            {' '}
            in <Text value={group} />
          </>
        )}
        .
      </p>
      {reason !== null && (
        <p>
          <Text value={reason} lengthMax={2000} />
        </p>
      )}
      {letter.headersOnly === true && (
        <p>
          The dead letter has only headers. A replay sends <Origin letter={letter} label="the original" />, if
          that still exists.
        </p>
      )}
      {refusal !== null && <p>It cannot be replayed: {refusal}.</p>}
    </Notice>
  )
}

const errorName = ({ error }: DeadLetter): string => [error?.className, error?.code].filter(Boolean).join(' ')

export function ErrorDetails({ letter }: { letter: DeadLetter }) {
  if (letter.error === undefined) return null
  const { stack } = letter.error
  return (
    <div class="part">
      <div class="part-head">
        <h3>Error</h3>
        {errorName(letter) !== '' && (
          <span class="muted">
            <Text value={errorName(letter)} lengthMax={80} />
          </span>
        )}
        <div class="actions">{stack !== null && <CopyButton label="Copy stack" text={stack} />}</div>
      </div>
      {stack !== null && <CodeBlock label="Stack" text={stack} isJson={false} />}
    </div>
  )
}

export function PendingSwitch() {
  if (useDenial(marksRoute) !== undefined && !isOnlyPending()) return null
  return (
    <Checkbox
      label="Only pending"
      value={isOnlyPending()}
      onChange={(isOn) => navigate(linkWith({ pending: isOn ? 'true' : null, cursor: null }))}
    />
  )
}

const valueCell = (record: ShownRecord) =>
  record.deadLetter?.headersOnly === true ? (
    <Origin letter={record.deadLetter} label="See the original" />
  ) : (
    valueColumn.cell(record)
  )

type Mark = 'none' | 'selected' | 'replayed'

export function DeadLetterTable({ topic, records }: { topic: string; records: readonly ShownRecord[] }) {
  const [marks, setMarks] = useState<Readonly<Record<string, Mark>>>({})
  const isReplayed = useIsReplayed(topic)
  const markOf = (record: ShownRecord): Mark =>
    isReplayed(record) ? 'replayed' : (marks[recordId(record)] ?? 'none')
  const mark = (some: readonly ShownRecord[], as: Mark): void =>
    setMarks((before) => ({ ...before, ...Object.fromEntries(some.map((record) => [recordId(record), as])) }))
  const denials = useWriteDenials(records.filter(isReplayable).map(originOf))
  const mayReplay = (record: ShownRecord) =>
    isReplayable(record) && denials.get(originOf(record)) === undefined
  const mayDismiss = useDenial(dismissRoute) === undefined
  const open = records.filter((record) => markOf(record) !== 'replayed' && (mayDismiss || mayReplay(record)))
  const selected = open.filter((record) => markOf(record) === 'selected')
  const toReplay = selected.filter(mayReplay)
  const columns: Column<ShownRecord>[] = [
    {
      title: 'Select',
      cell: (record) => (
        <input
          type="checkbox"
          aria-label={`Select offset ${record.offset} of partition ${record.partition}`}
          disabled={!open.includes(record)}
          title={denials.get(originOf(record))}
          checked={selected.includes(record)}
          onChange={(event) => mark([record], event.currentTarget.checked ? 'selected' : 'none')}
        />
      ),
    },
    offsetColumn,
    partitionColumn,
    { ...keyColumn, isOptional: true },
    { title: 'Failure', layout: 'wrap', cell: (record) => <Failure record={record} mark={markOf(record)} /> },
    { ...valueColumn, cell: valueCell, isOptional: true },
  ]
  return (
    <div class="dead-letters">
      <div class="toolbar">
        <Checkbox
          label="Select this page"
          value={open.length > 0 && selected.length === open.length}
          onChange={(isOn) => mark(open, isOn ? 'selected' : 'none')}
        />
        <DialogButton
          label="Replay selected"
          route="POST /api/topics/:topic/partitions/:partition/records/:offset/replay"
          icon="refresh"
          class="small"
          disabled={toReplay.length === 0}
        >
          {(close) => (
            <ReplayDialog
              topic={topic}
              records={toReplay}
              onReplayed={(record) => mark([record], 'replayed')}
              onClose={close}
            />
          )}
        </DialogButton>
        <DialogButton
          label="Dismiss selected"
          route={dismissRoute}
          class="small"
          disabled={selected.length === 0}
        >
          {(close) => <DismissDialog topic={topic} records={selected} onClose={close} />}
        </DialogButton>
      </div>
      <Table label="Dead letters" columns={columns} rows={records} keyOf={recordId} />
    </div>
  )
}

function Failure({ record: { deadLetter, timestamp }, mark }: { record: ShownRecord; mark: Mark }) {
  const badge = mark === 'replayed' && <Badge tone="good">Replayed or dismissed</Badge>
  if (deadLetter === null)
    return (
      <>
        <span class="muted">Not a dead letter</span> {badge}
      </>
    )
  return (
    <>
      <Text value={deadLetter.reason ?? 'No reason given'} lengthMax={160} /> {badge}
      {deadLetter.refusal !== null && <Badge tone="warning">Cannot be replayed</Badge>}
      <div class="muted">
        {errorName(deadLetter) !== '' && (
          <>
            <Text value={errorName(deadLetter)} lengthMax={80} /> in{' '}
          </>
        )}
        <Origin letter={deadLetter} />, {formatTime(timestamp)}
      </div>
    </>
  )
}
