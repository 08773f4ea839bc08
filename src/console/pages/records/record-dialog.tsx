/** One whole record. Its address is the link that can be shared. */

import { useState } from 'preact/hooks'
import { linkTo, linkWith, navigate, parameter } from '../../address.ts'
import { callForText } from '../../api/call.ts'
import { useWriteDenials } from '../../api/rights.ts'
import { useQuery } from '../../api/use-query.ts'
import { formatCount, formatTime, plural } from '../../text/format.ts'
import { CopyButton } from '../../ui/copy-button.tsx'
import { Dialog } from '../../ui/dialog.tsx'
import { Badge, Loaded, Message, Notice } from '../../ui/states.tsx'
import { currentPaging, PagedTable } from '../../ui/table.tsx'
import { CodeBlock, Text } from '../../ui/text.tsx'
import { schemaTypeTitle } from '../schemas/schema.ts'
import { ErrorDetails, FailureNotice } from './dead-letters.tsx'
import { dueMsOf } from './delay.ts'
import { currentDecoding, DecodingField } from './record-options.tsx'
import { nullContent } from './record-table.tsx'
import { ReplayDialog } from './replay-dialog.tsx'
import { ResendDialog } from './resend-dialog.tsx'
import { type Content, clipboardText, parseRecord, recordId, type ShownRecord } from './shown-record.ts'

const route = 'GET /api/topics/:topic/partitions/:partition/records/:offset'

/** Shows the record that the address names, if any. */
export function AddressedRecord({ topic }: { topic: string }) {
  const [id, partition, offset] = /^(\d{1,9})-(\d{1,16})$/.exec(parameter('record')) ?? []
  if (id === undefined) return null
  return <RecordDialog key={id} topic={topic} partition={Number(partition)} offset={Number(offset)} />
}

function RecordDialog(params: { topic: string; partition: number; offset: number }) {
  const { topic, partition, offset } = params
  const sent = { params: { topic, partition, offset }, query: currentDecoding('drawer') }
  const record = useQuery(async (signal) => parseRecord(await callForText(route, sent, signal)), [sent], {
    keepsValue: true,
  })
  const link = linkTo('topics', topic, {
    record: recordId(params),
    key: parameter('record-key') || parameter('key'),
    value: parameter('record-value') || parameter('value'),
    uncommitted: parameter('uncommitted'),
  })
  const close = (): void =>
    navigate(linkWith({ record: null, 'record-key': null, 'record-value': null, 'header-page': null }))
  const [sending, setSending] = useState<ShownRecord | null>(null)
  const destination = record.value?.deadLetter?.topic || topic
  const denial = useWriteDenials([destination]).get(destination)
  if (sending?.deadLetter === null) return <ResendDialog topic={topic} record={sending} onClose={close} />
  if (sending !== null) return <ReplayDialog topic={topic} records={[sending]} onClose={close} />
  return (
    <Dialog title="Record" shape="drawer" onClose={close}>
      <div class="dialog-body">
        <Loaded query={record}>
          {({ timestamp, key, value, headers, deadLetter }) => (
            <>
              <div class="part-head">
                <dl class="facts">
                  <div>
                    <dt>Partition</dt>
                    <dd>{partition}</dd>
                  </div>
                  <div>
                    <dt>Offset</dt>
                    <dd>{formatCount(offset)}</dd>
                  </div>
                  <div>
                    <dt>Local time</dt>
                    <dd>{formatTime(timestamp)}</dd>
                  </div>
                  <div>
                    <dt>Timestamp</dt>
                    <dd>{timestamp}</dd>
                  </div>
                  <DueTime headers={headers} />
                </dl>
                <div class="actions">
                  <button
                    type="button"
                    class="small"
                    disabled={denial !== undefined || (deadLetter !== null && deadLetter.refusal !== null)}
                    title={denial}
                    onClick={() => setSending(record.value)}
                  >
                    {deadLetter === null ? 'Send again' : 'Replay'}
                  </button>
                  <CopyButton label="Copy link" icon="link" text={new URL(link, location.href).href} />
                </div>
              </div>
              {deadLetter !== null && <FailureNotice letter={deadLetter} />}
              {deadLetter?.headersOnly !== true && (
                <>
                  <Part part="key" title="Key" content={key} />
                  <Part part="value" title="Value" content={value} />
                </>
              )}
              {deadLetter !== null && <ErrorDetails letter={deadLetter} />}
              <Headers headers={headers} />
            </>
          )}
        </Loaded>
      </div>
    </Dialog>
  )
}

function DueTime({ headers }: Pick<ShownRecord, 'headers'>) {
  const dueMs = dueMsOf(headers)
  if (dueMs === null) return null
  return (
    <div>
      <dt>Delayed until</dt>
      <dd>{formatTime(dueMs)}</dd>
    </div>
  )
}

function encodingTitle({ encoding, schemaType, schemaId }: Content): string {
  if (encoding === 'schema') return `${schemaTypeTitle(schemaType)}, id ${schemaId}`
  return { text: 'Text', json: 'JSON', integer: 'Integer', hex: 'Hex', base64: 'Base64' }[encoding]
}

function Part({ part, title, content }: { part: 'key' | 'value'; title: string; content: Content | null }) {
  if (content === null) {
    return (
      <div class="part-head">
        <h3>{title}</h3>
        {part === 'key' ? nullContent : <Badge>Tombstone</Badge>}
      </div>
    )
  }
  const problem = content.mismatch ?? content.error
  const copied = clipboardText(content)
  return (
    <div class="part">
      <div class="part-head">
        <h3>{title}</h3>
        <Badge tone="info">{encodingTitle(content)}</Badge>
        <span class="muted">{plural(content.bytes, 'byte')}</span>
        <div class="actions">
          <DecodingField part={part} label={`Decode ${part} as`} view="drawer" />
          <CopyButton label={`Copy ${part}${copied.isBase64 ? ' as Base64' : ''}`} text={copied.text} />
        </div>
      </div>
      {problem !== undefined && (
        <Notice tone="warning">
          <Message text={problem} />
        </Notice>
      )}
      <CodeBlock label={title} text={content.text} isJson={content.isJson} />
    </div>
  )
}

const headerLengthMax = 10_000

function Headers({ headers }: Pick<ShownRecord, 'headers'>) {
  return (
    <div class="part">
      <div class="part-head">
        <h3>Headers</h3>
        <span class="muted">{headers.length === 0 ? 'none' : formatCount(headers.length)}</span>
      </div>
      {headers.length > 0 && (
        <div class="card">
          <PagedTable
            label="Headers"
            rows={headers.map((header, at) => ({ ...header, at }))}
            keyOf={({ at }) => at}
            paging={currentPaging({ prefix: 'header-' })}
            columns={[
              {
                title: 'Name',
                cell: ({ key }) => (
                  <code class="header-name">
                    <Text value={key} />
                  </code>
                ),
              },
              {
                title: 'Value',
                layout: 'wrap',
                cell: ({ value }) =>
                  value === null ? (
                    nullContent
                  ) : (
                    <>
                      {value.encoding === 'base64' && (
                        <>
                          <Badge>Base64</Badge>{' '}
                        </>
                      )}
                      <code>
                        <Text value={value.text} lengthMax={headerLengthMax} />
                      </code>
                    </>
                  ),
              },
            ]}
          />
        </div>
      )}
    </div>
  )
}
