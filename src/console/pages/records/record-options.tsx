/** Which records the tab shows, and how it decodes them. All of it is in the address. */
import {
  choiceParameter,
  integerParameter,
  linkWith,
  navigate,
  type ParameterChanges,
  parameter,
} from '../../address.ts'
import type { RequestTo } from '../../api/call.ts'
import { reloadQueries } from '../../api/use-query.ts'
import { formatTime } from '../../text/format.ts'
import {
  Checkbox,
  NumberField,
  SearchBox,
  SelectField,
  TextField,
  TimeField,
  useDraft,
} from '../../ui/fields.tsx'
import type { pageRoute } from './shown-record.ts'

export type PageQuery = NonNullable<RequestTo<typeof pageRoute>['query']>

const decodings = [
  ['auto', 'Automatic'],
  ['text', 'Text'],
  ['json', 'JSON'],
  ['schema', 'Schema'],
  ['integer', 'Integer'],
  ['hex', 'Hex'],
  ['base64', 'Base64'],
] as const
const starts = [
  ['newest', 'Newest'],
  ['oldest', 'Oldest'],
  ['offset', 'Offset'],
  ['time', 'Time'],
] as const

/** The drawer of a record has decodings of its own, because those of the list also decide what a search finds. */
type View = 'list' | 'drawer'

const decodingParameter = (part: 'key' | 'value', view: View): string =>
  view === 'list' ? part : `record-${part}`

function decodingOf(part: 'key' | 'value', view: View) {
  const own = decodingParameter(part, view)
  return choiceParameter(parameter(own) === '' ? part : own, [
    'auto',
    'text',
    'json',
    'schema',
    'integer',
    'hex',
    'base64',
  ])
}

const currentStart = () => choiceParameter('start', ['newest', 'oldest', 'offset', 'time'])

export const currentDecoding = (view: View = 'list') =>
  ({
    keyEncoding: decodingOf('key', view),
    valueEncoding: decodingOf('value', view),
    headerEncoding: 'auto',
    details: true,
    checkSchema: true,
    isolation: parameter('uncommitted') === 'true' ? 'read_uncommitted' : 'read_committed',
  }) as const

export const isOnlyPending = (): boolean => parameter('pending') === 'true'

/** What a page and a live tail have in common. */
export function currentSelection() {
  const partition = integerParameter('partition')
  const search = parameter('search')
  const filter = parameter('where')
  return {
    ...currentDecoding(),
    ...(partition === null ? {} : { partition }),
    ...(search === '' ? {} : { search }),
    ...(filter === '' ? {} : { filter }),
    ...(isOnlyPending() && { pending: true }),
    maxValueBytes: 500,
  } as const
}

export const isSearching = (): boolean =>
  parameter('search') !== '' || parameter('where') !== '' || isOnlyPending()

export function currentPosition(): PageQuery {
  const cursor = parameter('cursor')
  return cursor === '' ? firstPosition() : { order: firstPosition().order, cursor }
}

/** Where the first page starts. */
export function firstPosition(): PageQuery & Required<Pick<PageQuery, 'order'>> {
  const start = currentStart()
  const order = start === 'newest' ? 'newest' : 'oldest'
  if (start === 'offset') return { order, from: integerParameter('offset') ?? 0 }
  if (start === 'time') return { order, since: integerParameter('time') ?? 0 }
  return { order }
}

export function DecodingField({
  part,
  label,
  view = 'list',
}: {
  part: 'key' | 'value'
  label: string
  view?: View
}) {
  const choose = (decoding: string): void =>
    navigate(
      linkWith({ [decodingParameter(part, view)]: decoding === 'auto' && view === 'list' ? null : decoding }),
    )
  return (
    <SelectField
      label={label}
      isLabelHidden={view === 'drawer'}
      choices={decodings}
      value={decodingOf(part, view)}
      onChange={choose}
    />
  )
}

const localTime = (timestamp: number): string => formatTime(timestamp).replace(' ', 'T').slice(0, 19)
const hourMs = 3_600_000

export function RecordOptions({ partitions }: { partitions: number }) {
  const start = currentStart()
  const time = integerParameter('time')
  const [draft, setDraft] = useDraft({
    search: parameter('search'),
    where: parameter('where'),
    offset: parameter('offset'),
    time: time === null ? '' : localTime(time),
  })
  const apply = (changes: ParameterChanges = {}): void =>
    navigate(
      linkWith({
        search: draft.search,
        where: draft.where.trim(),
        offset: draft.offset,
        time: Date.parse(draft.time) || null,
        cursor: null,
        ...changes,
      }),
    )
  const submit = (event: SubmitEvent): void => {
    event.preventDefault()
    const before = location.hash
    apply()
    // The same search may find other records by now.
    if (location.hash === before) reloadQueries()
  }
  const startAt = (chosen: string): void =>
    apply({
      start: chosen === 'newest' ? null : chosen,
      offset: null,
      time: chosen === 'time' ? Date.parse(localTime(Date.now() - hourMs)) : null,
      live: null,
    })
  const search = (text: string): void =>
    text === '' && parameter('search') !== '' ? apply({ search: null }) : setDraft({ ...draft, search: text })
  return (
    <form class="toolbar record-options" onSubmit={submit}>
      <SelectField label="Start at" choices={starts} value={start} onChange={startAt} />
      {start === 'offset' && (
        <NumberField
          label="Offset"
          min={0}
          placeholder="0"
          value={draft.offset}
          onChange={(offset) => setDraft({ ...draft, offset })}
        />
      )}
      {start === 'time' && (
        <TimeField
          label="Local time"
          value={draft.time}
          onChange={(chosen) => setDraft({ ...draft, time: chosen })}
        />
      )}
      <SelectField
        label="Partition"
        choices={[['', 'All'], ...Array.from({ length: partitions }, (_, at) => [`${at}`, `${at}`] as const)]}
        value={parameter('partition')}
        onChange={(partition) => apply({ partition })}
      />
      <DecodingField part="key" label="Key as" />
      <DecodingField part="value" label="Value as" />
      <SearchBox label="Search keys, values and headers" value={draft.search} onChange={search} />
      <div class="field-filter">
        <TextField
          label="Filter by field"
          placeholder="value.cents > 500 and header.source = web"
          value={draft.where}
          onChange={(where) => setDraft({ ...draft, where })}
        />
      </div>
      <button type="submit">{start === 'offset' || start === 'time' ? 'Apply' : 'Search'}</button>
      <Checkbox
        label="Show open and aborted transactions"
        value={parameter('uncommitted') === 'true'}
        onChange={(isOn) => apply({ uncommitted: isOn ? 'true' : null })}
      />
    </form>
  )
}
