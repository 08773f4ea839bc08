/** Collects pages of records into a file in memory. */
import { formatSize, plural, sum } from '../../text/format.ts'
import type { ExportFormat } from './export-formats.ts'
import type { ShownPage, ShownRecord } from './shown-record.ts'

export const exportBytesMax = 128 * 2 ** 20
const pageSize = 2000

export interface ExportTask {
  readonly format: ExportFormat
  readonly limit: number
  /** The order in which `readPage` returns records. */
  readonly order: 'oldest' | 'newest'
  readonly readPage: (cursor: string | null, limit: number) => Promise<ShownPage>
  readonly onProgress: (records: number, scanned: number) => void
}

export interface Exported {
  readonly file: Blob
  readonly records: number
  /** A sentence for each reason why the file is incomplete. */
  readonly omissions: readonly string[]
}

/** Binary data that is decoded as text loses bytes. */
const isLossy = ({ key, value }: ShownRecord): boolean =>
  [key, value].some((content) => content?.error !== undefined && content.text.includes('\ufffd'))

/** Rejects when a page cannot be read, so that no file passes for complete. */
export async function exportRecords({
  format,
  limit,
  order,
  readPage,
  onProgress,
}: ExportTask): Promise<Exported> {
  const isReversed = format.isLoadable && order === 'newest'
  let body = new Blob()
  let [records, scanned, deleted, lossy] = [0, 0, 0, 0]
  let cursor: string | null = null
  let isHeldBack = false
  let startsLate = false
  do {
    const page = await readPage(cursor, Math.min(pageSize, limit - records))
    const lines = page.records.map((record) => format.line(record))
    body = new Blob(isReversed ? [lines.reverse().join(''), body] : [body, lines.join('')])
    records += page.records.length
    scanned += page.scanned
    deleted += sum(page.gaps.map(({ from, to }) => to - from))
    if (!format.isLoadable) lossy += page.records.filter(isLossy).length
    // The newest records are on the first page or on the last, depending on the order.
    if (order === 'oldest' || cursor === null) isHeldBack = page.heldBack !== undefined
    startsLate ||= page.lateStarts !== undefined
    cursor = page.more ? page.next : null
    onProgress(records, scanned)
  } while (cursor !== null && records < limit && body.size < exportBytesMax)
  const reached = records < limit ? formatSize(exportBytesMax) : plural(limit, 'record')
  const omissions = [
    cursor !== null && `The limit of ${reached} was reached before the end of the topic.`,
    deleted > 0 && `${plural(deleted, 'offset')} had been deleted.`,
    startsLate && 'Records since the chosen time may have been deleted.',
    isHeldBack && 'An open transaction holds back the newest records.',
    lossy > 0 && `Binary data of ${plural(lossy, 'record')} was lost as text: decode as Automatic or Base64.`,
  ]
  const file = new Blob([format.head, body], { type: format.mediaType })
  return { file, records, omissions: omissions.filter((sentence) => sentence !== false) }
}
