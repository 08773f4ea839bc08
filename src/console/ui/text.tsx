/** Names, records and messages reach the page through these components, as text nodes only. */
import type { ComponentChildren } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import { linkTo, type ParameterChanges } from '../address.ts'
import { formatCount, formatRate, formatSize, isKnown, type MaybeNumber, plural } from '../text/format.ts'
import { jsonTokens, withoutUnicodeEscapes } from '../text/json.ts'
import { clipped, visibleRuns, visibleText } from '../text/visible.ts'

export function withEscapes(text: string, isBlock = false): ComponentChildren {
  return visibleRuns(text, isBlock).map((run) =>
    run.isEscape ? <span class="escape">{run.text}</span> : run.text,
  )
}

/** Text on one line, whose direction does not affect its surroundings. */
export function Text({ value, lengthMax = 300 }: { value: string; lengthMax?: number }) {
  if (value === '') return <i class="muted">empty</i>
  return <bdi class="text">{withEscapes(clipped(value, lengthMax))}</bdi>
}

export function NameLink(props: { section: string; name: string; parameters?: ParameterChanges }) {
  return (
    <a
      class="name"
      href={linkTo(props.section, props.name, props.parameters)}
      title={visibleText(props.name)}
    >
      <Text value={props.name} />
    </a>
  )
}

/** Dims a zero, so that the rows that matter stand out in a table of mostly zeros. */
const dimmedIfZero = (value: MaybeNumber): string => (isKnown(value) && value > 0 ? '' : 'muted')

/** A rounded size, with the exact one as its tooltip. */
export function Size({ bytes }: { bytes: MaybeNumber }) {
  return (
    <span class={dimmedIfZero(bytes)} title={isKnown(bytes) ? plural(bytes, 'byte') : 'unknown'}>
      {formatSize(bytes)}
    </span>
  )
}

/** The size on disk, followed by that in the object store if there is one. */
export function TieredSize({ bytes, remoteBytes }: { bytes: MaybeNumber; remoteBytes?: number }) {
  return (
    <>
      <Size bytes={bytes} />
      {remoteBytes !== undefined && (
        <span class="muted" title={`${plural(remoteBytes, 'byte')} in the object store`}>
          , {formatSize(remoteBytes)} remote
        </span>
      )}
    </>
  )
}

export function Count({ value }: { value: MaybeNumber }) {
  return <span class={dimmedIfZero(value)}>{formatCount(value)}</span>
}

export function Rate({ value }: { value: MaybeNumber }) {
  return <span class={dimmedIfZero(value)}>{formatRate(value)}</span>
}

function highlighted(text: string, layout: 'indented' | 'inline'): ComponentChildren {
  return jsonTokens(text, layout).map((token) =>
    token.kind === 'punctuation' ? (
      token.text
    ) : (
      <span class={`json-${token.kind}`}>{withEscapes(withoutUnicodeEscapes(token.text))}</span>
    ),
  )
}

const snippetLengthMax = 240

/** The start of a value, for a table cell. */
export function Snippet({ text, isJson }: { text: string; isJson: boolean }) {
  const start = clipped(text, snippetLengthMax)
  return <code class="snippet">{isJson ? highlighted(start, 'inline') : <Text value={start} />}</code>
}

/** Laying out more than this at once would freeze the tab. */
const blockStepLength = 30_000

export function CodeBlock({ text, isJson, label }: { text: string; isJson: boolean; label: string }) {
  const [length, setLength] = useState(blockStepLength)
  const content = useMemo(() => {
    const shown = clipped(text, length)
    return isJson ? highlighted(shown, 'indented') : withEscapes(shown, true)
  }, [text, isJson, length])
  return (
    <section class="code" aria-label={label}>
      <pre dir="ltr">{text === '' ? <Text value="" /> : content}</pre>
      {text.length > length && (
        <p class="code-more">
          The first {formatCount(length)} of {formatCount(text.length)} characters.
          <button type="button" class="small" onClick={() => setLength(length * 2)}>
            Show more
          </button>
        </p>
      )}
    </section>
  )
}
