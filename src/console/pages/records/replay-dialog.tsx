/** Shows where dead letters would go, and sends them there. */
import { useEffect, useState } from 'preact/hooks'
import { call } from '../../api/call.ts'
import { asApiError } from '../../api/request.ts'
import { formatCount, plural } from '../../text/format.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { Checkbox } from '../../ui/fields.tsx'
import { Notice } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { Text } from '../../ui/text.tsx'
import { showToast } from '../../ui/toast.tsx'
import { useIsReplayed } from './replay-marks.ts'
import type { ShownRecord } from './shown-record.ts'

const route = 'POST /api/topics/:topic/partitions/:partition/records/:offset/replay'

interface ReplayProps {
  readonly topic: string
  readonly records: readonly ShownRecord[]
  readonly onReplayed?: (record: ShownRecord) => void
  readonly onClose: () => void
}

export const originOf = ({ deadLetter }: ShownRecord): string => deadLetter?.topic ?? ''

/** Records are sent one by one, in the order of their offsets. After a failure, the button continues with the rest. */
export function ReplayDialog({ topic, records, onReplayed, onClose }: ReplayProps) {
  const [all] = useState(() => records.toSorted((a, b) => a.partition - b.partition || a.offset - b.offset))
  const [sent, setSent] = useState<ReadonlySet<ShownRecord>>(new Set())
  const [again, setAgain] = useState(false)
  const [overwrite, setOverwrite] = useState(false)
  // The broker refuses a replay that needs one of the two choices, which the dialog then offers.
  const [wasRefused, setWasRefused] = useState(false)
  const isReplayed = useIsReplayed(topic)
  const unsent = all.filter((record) => !sent.has(record))
  const repeated = unsent.filter(isReplayed).length
  const queue = unsent.filter((record) => again || !isReplayed(record))
  const [closed] = useState(() => new AbortController())
  useEffect(() => () => closed.abort(), [])
  const replay = async (): Promise<void> => {
    const done = new Set(sent)
    let unmarked = 0
    for (const record of queue) {
      if (closed.signal.aborted) break
      const { partition, offset, timestamp } = record
      const [stored] = await call(route, {
        params: { topic, partition, offset },
        body: { to: originOf(record), timestamp, pending: !again, overwrite },
      }).catch((error) => {
        if ([403, 409].includes(asApiError(error).status)) setWasRefused(true)
        throw new Error(`Offset ${offset} of partition ${partition}: ${asApiError(error).message}`)
      })
      if (stored?.marked !== true) unmarked++
      setSent(new Set(done.add(record)))
      onReplayed?.(record)
    }
    const note = unmarked === 0 ? '' : ` ${formatCount(unmarked)} could not be marked as replayed.`
    showToast(`Replayed ${plural(done.size, 'record')}.${note}`)
  }
  const origins = queue.map(originOf)
  return (
    <FormDialog
      title="Replay dead letters"
      submit={`Replay ${plural(queue.length, 'record')}`}
      onSubmit={replay}
      onClose={onClose}
    >
      <p>Check the destinations: they come from headers, which any writer of this topic can set.</p>
      <div class="card">
        <Table
          label="Destinations"
          rows={[...new Set(origins)]}
          keyOf={(name) => name}
          columns={[
            { title: 'Destination', layout: 'wrap', cell: (name) => <Text value={name} /> },
            {
              title: 'Records',
              layout: 'number',
              cell: (name) => origins.filter((one) => one === name).length,
            },
          ]}
        />
      </div>
      <p class="muted">
        Every group of a destination reads the records again. The dead letters stay here, marked as replayed.
      </p>
      {repeated > 0 && (
        <Notice tone="warning">
          This {again ? 'repeats the replay of' : 'leaves out'}{' '}
          {plural(repeated, again ? 'record' : 'replayed record')}.
        </Notice>
      )}
      {(repeated > 0 || wasRefused) && (
        <Checkbox label="Also send records that were replayed before" value={again} onChange={setAgain} />
      )}
      {wasRefused && (
        <Checkbox
          label="Replace newer values in a compacted topic"
          value={overwrite}
          onChange={setOverwrite}
        />
      )}
      {sent.size > 0 && (
        <Notice tone="info">
          Replayed {formatCount(sent.size)} of {plural(sent.size + queue.length, 'record')}.
        </Notice>
      )}
    </FormDialog>
  )
}
