/** The newest records of a topic, as they arrive. */
import { useEffect, useRef, useState } from 'preact/hooks'
import { linkWith, navigate } from '../../address.ts'
import { urlOf } from '../../api/call.ts'
import { type ApiError, asApiError } from '../../api/request.ts'
import { followTail, type Gap, resetStatus } from '../../api/tail.ts'
import { Icon } from '../../ui/icon.tsx'
import { Card } from '../../ui/page.tsx'
import { Empty, Message, Notice } from '../../ui/states.tsx'
import { Gaps } from './gaps.tsx'
import { currentSelection, isSearching } from './record-options.tsx'
import { RecordTable } from './record-table.tsx'
import { parseRecord, recordId, type ShownRecord } from './shown-record.ts'

const shownMax = 100
const renderMs = 500
/**
 * The most records between two renders; nobody can read more. Beyond it the tail pauses, and restarts at the newest
 * records.
 */
const arrivalsMax = 500
const overloadPauseMs = 2000
const reconnectMs = 500
const reconnectMsMax = 5000

interface Tail {
  readonly records: readonly ShownRecord[]
  readonly gaps: readonly Gap[]
  readonly isSkipping: boolean
  readonly error: ApiError | null
}

const emptyTail: Tail = { records: [], gaps: [], isSkipping: false, error: null }

function useVisibility(): boolean {
  const [isVisible, setVisible] = useState(!document.hidden)
  useEffect(() => {
    const update = (): void => setVisible(!document.hidden)
    document.addEventListener('visibilitychange', update)
    return () => document.removeEventListener('visibilitychange', update)
  }, [])
  return isVisible
}

/** A broker that is down, or a partition without a leader, will return. */
const isTransient = ({ status }: ApiError): boolean => status === 0 || status >= 500

/** Follows a tail. After a hidden tab or an outage, it continues where it has stopped. */
function useTail(url: string): Tail & { readonly reconnect: () => void } {
  const [tail, setTail] = useState(emptyTail)
  const [restarts, setRestarts] = useState(0)
  const restart = (): void => setRestarts((before) => before + 1)
  const update = (change: (before: Tail) => Partial<Tail>): void =>
    setTail((before) => ({ ...before, ...change(before) }))
  const isVisible = useVisibility()
  const progress = useRef({ cursor: null as string | null, failures: 0 }).current
  useEffect(() => {
    if (!isVisible) return undefined
    const controller = new AbortController()
    let arrived: string[] = []
    let pause = 0
    const render = (): void => {
      if (arrived.length === 0) return
      const newest = arrived.slice(-shownMax).reverse().map(parseRecord)
      const ids = new Set(newest.map(recordId))
      arrived = []
      // After an overload, the tail starts with records that may be shown already.
      update(({ records }) => ({
        records: [...newest, ...records.filter((record) => !ids.has(recordId(record)))].slice(0, shownMax),
      }))
    }
    const renders = setInterval(render, renderMs)
    followTail(url, progress.cursor, controller.signal, {
      onCursor(cursor) {
        progress.cursor = cursor
        if (progress.failures > 0) update(() => ({ error: null }))
        progress.failures = 0
      },
      onGap: (gap) => update(({ gaps }) => ({ gaps: [gap, ...gaps].slice(0, shownMax) })),
      onRecord(record) {
        if (arrived.push(record) < arrivalsMax) return
        controller.abort()
        progress.cursor = null
        update(() => ({ isSkipping: true }))
        pause = window.setTimeout(restart, overloadPauseMs)
      },
    }).catch((thrown) => {
      if (controller.signal.aborted) return
      const error = asApiError(thrown)
      const pauseMs = Math.min(reconnectMs * 2 ** progress.failures++, reconnectMsMax)
      update(() => ({ error }))
      if (isTransient(error)) pause = window.setTimeout(restart, pauseMs)
    })
    return () => {
      controller.abort()
      clearInterval(renders)
      clearTimeout(pause)
      render()
    }
  }, [url, isVisible, restarts])
  const reconnect = (): void => {
    if (tail.error?.status === resetStatus) setTail(emptyTail)
    restart()
  }
  return { ...tail, reconnect }
}

export function LiveRecords({ topic }: { topic: string }) {
  const selection = currentSelection()
  // A search would have to scan the topic for the records to start with.
  const start = isSearching()
    ? ({ from: 'end' } as const)
    : ({ order: 'newest', limit: shownMax / 2 } as const)
  const url = urlOf('GET /api/topics/:topic/records', {
    params: { topic },
    query: { ...selection, ...start },
  })
  // The key gives each selection a tail of its own.
  return <LiveTail key={url} url={url} />
}

function LiveTail({ url }: { url: string }) {
  const { records, gaps, isSkipping, error, reconnect } = useTail(url)
  const stop = (
    <button type="button" class="small live" onClick={() => navigate(linkWith({ live: null }))}>
      <Icon name="pause" /> Stop
    </button>
  )
  return (
    <Card title="Live" aside={stop}>
      <div class="loaded">
        {error !== null && (
          <Notice tone="bad">
            <Message text={error.message} />{' '}
            <button type="button" class="small" onClick={reconnect}>
              Reconnect
            </button>
          </Notice>
        )}
        <Gaps gaps={gaps} />
        {isSkipping && (
          <Notice tone="info">
            Records arrive faster than they can be shown, so some are skipped. A search narrows them down.
          </Notice>
        )}
        <RecordTable
          records={records}
          empty={error === null && <Empty title="Waiting for records" icon="overview" />}
        />
        {records.length === shownMax && (
          <p class="pager" role="status">
            Only the newest {shownMax} are shown. Stop the live view to see earlier ones.
          </p>
        )}
      </div>
    </Card>
  )
}
