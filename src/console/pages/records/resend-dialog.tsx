/** Sends a record again. The broker copies its stored bytes, so it does not matter how the record is shown. */
import { call } from '../../api/call.ts'
import { reloadQueries } from '../../api/use-query.ts'
import { formatCount } from '../../text/format.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { showToast } from '../../ui/toast.tsx'
import type { ShownRecord } from './shown-record.ts'

const route = 'POST /api/topics/:topic/partitions/:partition/records/:offset/resend'

export function ResendDialog({
  topic,
  record,
  onClose,
}: {
  topic: string
  record: ShownRecord
  onClose: () => void
}) {
  const { partition, offset, timestamp, value } = record
  const send = async (): Promise<void> => {
    const [stored] = await call(route, { params: { topic, partition, offset }, body: { timestamp } })
    showToast(`Stored in partition ${partition} at offset ${formatCount(stored?.offset)}.`)
    reloadQueries()
  }
  return (
    <FormDialog
      title="Send the record again"
      submit="Send"
      isDestructive={value === null}
      onSubmit={send}
      onClose={onClose}
    >
      <p>
        This appends a copy of offset {formatCount(offset)} to partition {partition} of{' '}
        <b class="text">{topic}</b>, with the same key, value and headers. In a compacted topic it{' '}
        {value === null ? 'deletes the key' : "replaces the key's latest value"}.
      </p>
    </FormDialog>
  )
}
