/** The newest records of a topic, as they arrive. */
import { useEffect, useState } from 'preact/hooks'
import { linkWith, navigate } from '../../address.ts'
import { urlOf } from '../../api/call.ts'
import { type ApiError, asApiError } from '../../api/request.ts'
import { followTail } from '../../api/tail.ts'
import { Icon } from '../../ui/icon.tsx'
import { Card } from '../../ui/page.tsx'
import { Empty, Message, Notice } from '../../ui/states.tsx'
import { currentSelection, isSearching } from './record-options.tsx'
import { RecordTable } from './record-table.tsx'
import { parseRecord, type ShownRecord } from './shown-record.ts'

const shownMax = 100
const renderMs = 500
/**
 * The most records between two renders; nobody can read more. Beyond it the tail pauses, and restarts at the newest
 * records.
 */
const arrivalsMax = 500
const overloadPauseMs = 2000

interface Tail {
  readonly records: readonly ShownRecord[]
  readonly isSkipping: boolean
  readonly error: ApiError | null
}

function useVisibility(): boolean {
  const [isVisible, setVisible] = useState(!document.hidden)
  useEffect(() => {
    const update = (): void => setVisible(!document.hidden)
    document.addEventListener('visibilitychange', update)
    return () => document.removeEventListener('visibilitychange', update)
  }, [])
  return isVisible
}

/** Follows a tail, except while the tab is hidden. */
function useTail(url: string): Tail & { readonly restart: () => void } {
  const [tail, setTail] = useState<Tail>({ records: [], isSkipping: false, error: null })
  const [restarts, setRestarts] = useState(0)
  const restart = (): void => setRestarts((before) => before + 1)
  const isVisible = useVisibility()
  useEffect(() => setTail({ records: [], isSkipping: false, error: null }), [url])
  useEffect(() => {
    if (!isVisible) return undefined
    const controller = new AbortController()
    let records: ShownRecord[] = []
    let arrived: string[] = []
    let pause = 0
    const render = (): void => {
      if (arrived.length === 0) return
      records = [...arrived.slice(-shownMax).reverse().map(parseRecord), ...records].slice(0, shownMax)
      arrived = []
      setTail((before) => ({
        ...before,
        records,
        isSkipping: before.isSkipping || controller.signal.aborted,
      }))
    }
    const renders = setInterval(render, renderMs)
    setTail((before) => ({ ...before, error: null }))
    followTail(url, controller.signal, (record) => {
      if (arrived.push(record) !== arrivalsMax) return
      controller.abort()
      pause = window.setTimeout(restart, overloadPauseMs)
    }).catch((error) => {
      if (!controller.signal.aborted) setTail((before) => ({ ...before, error: asApiError(error) }))
    })
    return () => {
      controller.abort()
      clearInterval(renders)
      clearTimeout(pause)
    }
  }, [url, isVisible, restarts])
  return { ...tail, restart }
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
  const { records, isSkipping, error, restart } = useTail(url)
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
            <button type="button" class="small" onClick={restart}>
              Reconnect
            </button>
          </Notice>
        )}
        {isSkipping && (
          <Notice tone="info">
            Records arrive faster than they can be shown, so some are skipped. A search narrows them down.
          </Notice>
        )}
        <RecordTable
          records={records}
          empty={error === null && <Empty title="Waiting for records" icon="overview" />}
        />
      </div>
    </Card>
  )
}
