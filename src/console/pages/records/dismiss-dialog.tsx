/** Gives dead letters up, so that they can expire. */
import { useState } from 'preact/hooks'
import { call } from '../../api/call.ts'
import { reloadQueries } from '../../api/use-query.ts'
import { formatTime, plural } from '../../text/format.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { Checkbox } from '../../ui/fields.tsx'
import { showToast } from '../../ui/toast.tsx'
import type { ShownRecord } from './shown-record.ts'

export const dismissRoute = 'POST /api/topics/:topic/dismiss'

interface DismissProps {
  readonly topic: string
  readonly records: readonly ShownRecord[]
  readonly onClose: () => void
}

export function DismissDialog({ topic, records: selected, onClose }: DismissProps) {
  const [records] = useState(() =>
    selected.map(({ partition, offset, timestamp }) => ({ partition, offset, timestamp })),
  )
  const [hasOlder, setHasOlder] = useState(false)
  const before = Math.max(0, Math.min(...records.map(({ timestamp }) => timestamp)))
  const dismiss = async (): Promise<void> => {
    const { dismissed } = await call(dismissRoute, {
      params: { topic },
      body: { records, ...(hasOlder && { before }) },
    })
    showToast(`Dismissed ${plural(dismissed, 'record')}.`)
    reloadQueries()
  }
  return (
    <FormDialog
      title="Dismiss dead letters"
      submit={`Dismiss ${plural(records.length, 'record')}${hasOlder ? ' and all older ones' : ''}`}
      isDestructive
      onSubmit={dismiss}
      onClose={onClose}
    >
      <p>Replays skip a dismissed record, and retention deletes it once no earlier one is pending.</p>
      <Checkbox
        label={`Also dismiss all records of the topic before ${formatTime(before)}, shown or not`}
        value={hasOlder}
        onChange={setHasOlder}
      />
    </FormDialog>
  )
}
