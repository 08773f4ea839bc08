/** The records of a topic: in pages, searched, or live. */
import { useRef } from 'preact/hooks'
import { linkWith, navigate, parameter } from '../../address.ts'
import { callForText } from '../../api/call.ts'
import { useQuery } from '../../api/use-query.ts'
import { formatCount, plural, sum } from '../../text/format.ts'
import { DialogButton } from '../../ui/dialog.tsx'
import { Icon } from '../../ui/icon.tsx'
import { Card } from '../../ui/page.tsx'
import { Empty, Loaded, Notice } from '../../ui/states.tsx'
import { DeadLetterTable, PendingSwitch } from './dead-letters.tsx'
import { ExportDialog } from './export-dialog.tsx'
import { Gaps } from './gaps.tsx'
import { LiveRecords } from './live-records.tsx'
import { AddressedRecord } from './record-dialog.tsx'
import {
  currentPosition,
  currentSelection,
  isOnlyPending,
  isSearching,
  type PageQuery,
  RecordOptions,
} from './record-options.tsx'
import { RecordTable } from './record-table.tsx'
import { pageRoute, parsePage, type ShownPage } from './shown-record.ts'

const pageSize = 50
/** A search continues with further requests for this long, and then lets the user decide. */
const searchBudgetMs = 3000

export function RecordsTab({ topic, partitions }: { topic: string; partitions: number }) {
  return (
    <>
      <RecordOptions partitions={partitions} />
      {parameter('live') === 'true' ? <LiveRecords topic={topic} /> : <RecordPages topic={topic} />}
      <AddressedRecord topic={topic} />
    </>
  )
}

async function readPage(topic: string, query: PageQuery, signal: AbortSignal): Promise<ShownPage> {
  const read = async (part: PageQuery) =>
    parsePage(await callForText(pageRoute, { params: { topic }, query: part }, signal))
  const deadline = performance.now() + searchBudgetMs
  const { from: _from, since: _since, ...continued } = query
  let page = await read({ ...query, limit: pageSize })
  while (page.more && page.records.length < pageSize && performance.now() < deadline) {
    const next = await read({ ...continued, cursor: page.next, limit: pageSize - page.records.length })
    page = {
      ...next,
      records: [...page.records, ...next.records],
      gaps: [...page.gaps, ...next.gaps],
      lateStarts: page.lateStarts ?? [],
      scanned: page.scanned + next.scanned,
      ordered: page.ordered && next.ordered,
    }
  }
  return page
}

function RecordPages({ topic }: { topic: string }) {
  const query = { ...currentSelection(), ...currentPosition() }
  const page = useQuery((signal) => readPage(topic, query, signal), [topic, query])
  // A cursor leads in one direction only, so the way back is remembered.
  const cursorsBefore = useRef(new Map<string, string>()).current
  const cursor = parameter('cursor')
  const turnTo = (to: string): void => navigate(linkWith({ cursor: to }))
  const isSearch = isSearching()
  const [back, onward] = query.order === 'newest' ? ['Newer', 'Older'] : ['Older', 'Newer']
  const hasDeadLetters = page.value?.records.some(({ deadLetter }) => deadLetter !== null) === true
  const actions = (
    <>
      {(hasDeadLetters || isOnlyPending()) && <PendingSwitch />}
      <DialogButton label="Export" route="GET /api/topics/:topic/records/page" icon="down" class="small">
        {(close) => <ExportDialog topic={topic} onClose={close} />}
      </DialogButton>
      <button type="button" class="small" onClick={cursor === '' ? page.reload : () => turnTo('')}>
        <Icon name="refresh" /> {cursor === '' ? 'Refresh' : 'First page'}
      </button>
      <button
        type="button"
        class="small"
        onClick={() =>
          navigate(linkWith({ live: 'true', cursor: null, start: null, offset: null, time: null }))
        }
      >
        <Icon name="play" /> Live
      </button>
    </>
  )
  return (
    <Card title={query.order === 'newest' ? 'Newest first' : 'Oldest first'} aside={actions}>
      <Loaded query={page}>
        {({ records, gaps, scanned, more, next, ordered, heldBack, lateStarts }) => (
          <>
            <Gaps gaps={gaps} />
            <LateStarts starts={lateStarts} />
            <HeldBack ranges={heldBack} />
            {!ordered && (
              <Notice tone="info">
                There was not enough time to compare all partitions, so later pages may hold records that
                belong between these.
              </Notice>
            )}
            {hasDeadLetters ? (
              <DeadLetterTable topic={topic} records={records} />
            ) : (
              <RecordTable records={records} empty={<NoRecords isSearch={isSearch} hasMore={more} />} />
            )}
            {(records.length > 0 || isSearch || more || cursor !== '') && (
              <div class="pager">
                <span role="status">
                  {isSearch
                    ? `${formatCount(records.length)} found in ${plural(scanned, 'record')}.`
                    : `${plural(records.length, 'record')}.`}
                  {!more && ' There are no more.'}
                </span>
                <button
                  type="button"
                  class="small"
                  disabled={!cursorsBefore.has(cursor)}
                  onClick={() => turnTo(cursorsBefore.get(cursor) ?? '')}
                >
                  <Icon name="left" /> {back}
                </button>
                <button
                  type="button"
                  class="small"
                  disabled={!more}
                  onClick={() => {
                    cursorsBefore.set(next, cursor)
                    turnTo(next)
                  }}
                >
                  {isSearch ? 'Search further' : onward} <Icon name="right" />
                </button>
              </div>
            )}
          </>
        )}
      </Loaded>
    </Card>
  )
}

function NoRecords({ isSearch, hasMore }: { isSearch: boolean; hasMore: boolean }) {
  if (!isSearch)
    return <Empty title="No records here">Produce one, or choose a different start or partition.</Empty>
  return (
    <Empty title={hasMore ? 'No match so far' : 'No match'} icon="search">
      {hasMore && 'A search pauses after a few seconds, to limit its load on the brokers.'}
    </Empty>
  )
}

function LateStarts({ starts = [] }: { starts: ShownPage['lateStarts'] }) {
  if (starts.length === 0) return null
  return (
    <Notice tone="warning">
      Records since this time may have been deleted from {plural(starts.length, 'partition')}.
    </Notice>
  )
}

function HeldBack({ ranges }: { ranges: ShownPage['heldBack'] }) {
  if (ranges === undefined) return null
  return (
    <Notice tone="info">
      Open transactions hold back the last {plural(sum(ranges.map(({ from, to }) => to - from)), 'offset')} of{' '}
      {plural(ranges.length, 'partition')}.
    </Notice>
  )
}
