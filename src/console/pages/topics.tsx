import { useEffect, useRef, useState } from 'preact/hooks'
import { type ApiError, api, useApi } from '../api.ts'
import { count, Failure, Page, Table } from '../parts.tsx'
import { followTail } from '../tail.ts'
import { type Quorum, QuorumMembers } from './quorum.tsx'
import { Retention } from './retention.tsx'

interface Listing {
  readonly items: readonly {
    name: string
    partitions: number
    replicationFactor: number
    isInternal: boolean
  }[]
}

export function Topics() {
  const [filter, setFilter] = useState('')
  const [failure, setFailure] = useState<ApiError | null>(null)
  const field = useRef<HTMLInputElement>(null)
  useEffect(() => {
    const focus = (event: KeyboardEvent): void => {
      if (event.key !== '/' || event.target instanceof HTMLInputElement) return
      event.preventDefault()
      field.current?.focus()
    }
    addEventListener('keydown', focus)
    return () => removeEventListener('keydown', focus)
  }, [])
  const create = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault()
    const form = new FormData(event.target as HTMLFormElement)
    const name = String(form.get('name'))
    try {
      await api('/api/topics', 'POST', { name, partitions: Number(form.get('partitions')) })
      location.hash = `#/topics/${encodeURIComponent(name)}`
    } catch (error) {
      setFailure(error as ApiError)
    }
  }
  return (
    <Page title="Topics" loaded={useApi<Listing>('/api/topics?limit=1000', 5000)}>
      {({ items }) => (
        <>
          <div class="controls">
            <label class="wide">
              Filter (press /)
              <input ref={field} value={filter} onInput={(event) => setFilter(event.currentTarget.value)} />
            </label>
          </div>
          <Table
            head={['Topic', 'Partitions', 'Replicas']}
            rows={items
              .filter(({ name }) => name.includes(filter))
              .map(({ name, partitions, replicationFactor, isInternal }) => [
                <a href={`#/topics/${encodeURIComponent(name)}`} class={isInternal ? 'muted' : ''}>
                  {name}
                </a>,
                partitions,
                replicationFactor,
              ])}
          />
          <h2>New topic</h2>
          <Failure error={failure} />
          <form onSubmit={(event) => void create(event)}>
            <label class="wide">
              Name
              <input name="name" required />
            </label>
            <label>
              Partitions
              <input name="partitions" type="number" min="1" value="1" />
            </label>
            <button type="submit" class="primary">
              Create
            </button>
          </form>
        </>
      )}
    </Page>
  )
}

interface TopicDetails {
  readonly name: string
  readonly partitions: readonly {
    index: number
    leader: number
    leaderEpoch: number
    inSync: readonly number[]
    logStart: number
    highWatermark: number
  }[]
}

const pollMs = 2000

export function Topic({ name }: { name: string }) {
  const path = `/api/topics/${encodeURIComponent(name)}`
  const loaded = useApi<TopicDetails>(path, pollMs)
  const total = loaded.value?.partitions.reduce((sum, { highWatermark }) => sum + highWatermark, 0) ?? null
  const rate = useRate(total)
  const quorums = useApi<(Quorum & { readonly partition: number })[]>(`${path}/quorums`, pollMs)
  const quorumOf = (index: number) => quorums.value?.find(({ partition }) => partition === index)
  const configs = useApi<{ name: string; value: string | null; isDefault: boolean }[]>(`${path}/configs`)
  return (
    <Page title={name} loaded={loaded}>
      {({ partitions }) => (
        <>
          <ul class="facts">
            <li>
              <b>{count(partitions.reduce((sum, p) => sum + p.highWatermark - p.logStart, 0))}</b> records
            </li>
            <li>
              <b>{rate === null ? '…' : count(Math.round(rate))}</b> records/s
            </li>
          </ul>
          <Records path={path} partitions={partitions.length} />
          <h2>Partitions</h2>
          <Table
            head={['Partition', 'Log start', 'High watermark', 'Leader', 'Epoch', 'Followers', 'Observers']}
            rows={partitions.map((p) => [
              p.index,
              p.logStart,
              p.highWatermark,
              p.leader < 0 ? <span class="warning">none</span> : p.leader,
              p.leaderEpoch,
              <QuorumMembers
                members={quorumOf(p.index)?.voters.filter(({ nodeId }) => nodeId !== p.leader)}
                inSync={p.inSync}
              />,
              <QuorumMembers members={quorumOf(p.index)?.observers} inSync={p.inSync} />,
            ])}
          />
          <Retention path={path} />
          <h2>Configs that were changed</h2>
          <Failure error={configs.error} />
          {configs.value !== null && (
            <Table
              head={['Config', 'Value']}
              rows={configs.value
                .filter(({ isDefault }) => !isDefault)
                .map((entry) => [entry.name, entry.value ?? ''])}
            />
          )}
        </>
      )}
    </Page>
  )
}

/** Records a second, between the last two polls. */
function useRate(total: number | null): number | null {
  const last = useRef<{ total: number; at: number } | null>(null)
  const [rate, setRate] = useState<number | null>(null)
  useEffect(() => {
    const poll = setInterval(() => {
      if (total === null) return
      const now = performance.now()
      if (last.current !== null) setRate(((total - last.current.total) * 1000) / (now - last.current.at))
      last.current = { total, at: now }
    }, pollMs)
    return () => clearInterval(poll)
  }, [total])
  return rate
}

interface StoredRecord {
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  /** Text, or what a schema makes of it. */
  readonly key: unknown
  readonly value: unknown
}

const textOf = (value: unknown): string =>
  value === null ? '–' : typeof value === 'string' ? value : JSON.stringify(value)

const tailMax = 200

function Records({ path, partitions }: { path: string; partitions: number }) {
  const [records, setRecords] = useState<readonly StoredRecord[]>([])
  const [message, setMessage] = useState('')
  const [tail, setTail] = useState<AbortController | null>(null)
  useEffect(() => () => tail?.abort(), [tail])

  const read = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault()
    tail?.abort()
    setTail(null)
    const form = new FormData(event.target as HTMLFormElement)
    const query = new URLSearchParams({ limit: '100', encoding: 'schema' })
    const [partition, from, since] = ['partition', 'from', 'since'].map((name) =>
      String(form.get(name) ?? ''),
    )
    if (partition !== '') query.set('partition', partition ?? '')
    if (since !== '') query.set('since', String(new Date(since ?? '').getTime()))
    else if (from !== '') query.set('from', from ?? '')
    try {
      const found = await api<StoredRecord[]>(`${path}/records?${query}`)
      setRecords(found)
      setMessage(found.length === 0 ? 'no records there' : '')
    } catch (error) {
      setMessage((error as Error).message)
    }
  }

  const follow = (): void => {
    const controller = new AbortController()
    setTail(controller)
    setRecords([])
    setMessage('')
    void followTail<StoredRecord>(`${path}/records?from=end&encoding=schema`, controller.signal, (record) =>
      setRecords((before) => [record, ...before].slice(0, tailMax)),
    ).catch((error: Error) => {
      if (controller.signal.aborted) return
      setMessage(error.message)
      setTail(null)
    })
  }

  const stop = (): void => {
    tail?.abort()
    setTail(null)
  }

  const produce = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault()
    const form = event.target as HTMLFormElement
    const data = new FormData(form)
    const key = String(data.get('key'))
    try {
      const [stored] = await api<StoredRecord[]>(`${path}/records`, 'POST', {
        key: key === '' ? null : key,
        value: String(data.get('value')),
      })
      setMessage(`stored in partition ${stored?.partition} at offset ${stored?.offset}`)
      form.reset()
    } catch (error) {
      setMessage((error as Error).message)
    }
  }

  return (
    <>
      <h2>Records</h2>
      <form onSubmit={(event) => void read(event)}>
        <label>
          Partition
          <input name="partition" type="number" min="0" max={partitions - 1} placeholder="all" />
        </label>
        <label>
          From offset
          <input name="from" type="number" min="0" placeholder="first" />
        </label>
        <label>
          or since
          <input name="since" type="datetime-local" />
        </label>
        <button type="submit" class="primary">
          Read
        </button>
        <button type="button" onClick={tail === null ? follow : stop}>
          {tail === null ? 'Follow' : 'Stop'}
        </button>
      </form>
      {message !== '' && (
        <p class="muted" role="status">
          {message}
        </p>
      )}
      {records.length > 0 && (
        <Table
          head={['Partition', 'Offset', 'Time', 'Key', 'Value']}
          rows={records.map(({ partition, offset, timestamp, key, value }) => [
            partition,
            offset,
            new Date(timestamp).toLocaleString(),
            <code>{textOf(key)}</code>,
            <code>{textOf(value)}</code>,
          ])}
        />
      )}
      <form onSubmit={(event) => void produce(event)}>
        <label>
          Key
          <input name="key" />
        </label>
        <label class="wide">
          Value
          <input name="value" />
        </label>
        <button type="submit">Produce</button>
      </form>
    </>
  )
}
