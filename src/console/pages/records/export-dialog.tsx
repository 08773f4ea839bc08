/** Saves the records that the tab selects as a file. */
import { useEffect, useState } from 'preact/hooks'
import { callForText } from '../../api/call.ts'
import { formatCount, formatSize, plural } from '../../text/format.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { NumberField, SelectField } from '../../ui/fields.tsx'
import { Notice } from '../../ui/states.tsx'
import { showToast } from '../../ui/toast.tsx'
import { exportFormats } from './export-formats.ts'
import { exportBytesMax, exportRecords } from './export-records.ts'
import { currentSelection, firstPosition } from './record-options.tsx'
import { pageRoute, parsePage } from './shown-record.ts'

const choices = [
  ['jsonl', 'JSON lines'],
  ['csv', 'CSV'],
] as const
const recordsMax = 1_000_000
/** The browser has begun the download by then. */
const revokeAfterMs = 60_000

function save(file: Blob, name: string): void {
  const href = URL.createObjectURL(file)
  Object.assign(document.createElement('a'), { href, download: name }).click()
  setTimeout(() => URL.revokeObjectURL(href), revokeAfterMs)
}

export function ExportDialog({ topic, onClose }: { topic: string; onClose: () => void }) {
  const [extension, setExtension] = useState<keyof typeof exportFormats>('jsonl')
  const [limit, setLimit] = useState('10000')
  const [status, setStatus] = useState<{ tone: 'info' | 'warning'; text: string } | null>(null)
  const [closed] = useState(() => new AbortController())
  useEffect(() => () => closed.abort(), [])
  const run = async (): Promise<'stay open' | undefined> => {
    const { maxValueBytes: _bytes, checkSchema: _check, ...selection } = currentSelection()
    const start = firstPosition()
    const { file, records, omissions } = await exportRecords({
      format: exportFormats[extension],
      limit: Number(limit),
      order: start.order,
      readPage: async (cursor, count) => {
        const query = {
          ...selection,
          ...(cursor === null ? start : { order: start.order, cursor }),
          limit: count,
        }
        return parsePage(await callForText(pageRoute, { params: { topic }, query }, closed.signal))
      },
      onProgress: (found, scanned) =>
        setStatus({
          tone: 'info',
          text: `${formatCount(found)} found in ${plural(scanned, 'record')} so far.`,
        }),
    }).finally(() => setStatus(null))
    const isComplete = omissions.length === 0
    save(file, `${topic}${isComplete ? '' : '-partial'}.${extension}`)
    const summary = `Exported ${plural(records, 'record')}.`
    if (isComplete) showToast(summary)
    else setStatus({ tone: 'warning', text: [summary, ...omissions].join(' ') })
    return isComplete ? undefined : 'stay open'
  }
  return (
    <FormDialog title="Export records" submit="Export" onSubmit={run} onClose={onClose}>
      <p>The file has whole records, with the start, partition, search, filter and decoding of the list.</p>
      <SelectField
        label="Format"
        hint={
          extension === 'csv'
            ? 'Text that a spreadsheet could run as a formula gets an apostrophe.'
            : 'The oldest record comes first. lograft produce --input json loads the file.'
        }
        choices={choices}
        value={extension}
        onChange={setExtension}
      />
      <NumberField
        label="Record limit"
        hint={`An export also ends after ${formatSize(exportBytesMax)}.`}
        required
        min={1}
        max={recordsMax}
        value={limit}
        onChange={setLimit}
      />
      {status !== null && <Notice tone={status.tone}>{status.text}</Notice>}
    </FormDialog>
  )
}
