import { useState } from 'preact/hooks'
import { useApi } from '../api.ts'
import { Failure, Page, Table } from '../parts.tsx'

export function Schemas() {
  return (
    <Page title="Schemas" loaded={useApi<string[]>('/subjects', 5000)}>
      {(subjects) => (
        <Table
          head={['Subject']}
          rows={subjects.map((subject) => [
            <a href={`#/schemas/${encodeURIComponent(subject)}`}>{subject}</a>,
          ])}
        />
      )}
    </Page>
  )
}

/** Two versions side by side. */
export function Subject({ name }: { name: string }) {
  const path = `/subjects/${encodeURIComponent(name)}/versions`
  return (
    <Page title={name} loaded={useApi<number[]>(path)}>
      {(versions) => (
        <div class="sides">
          {versions.slice(-2).map((version) => (
            <Version key={version} path={path} versions={versions} first={version} />
          ))}
        </div>
      )}
    </Page>
  )
}

function Version({ path, versions, first }: { path: string; versions: readonly number[]; first: number }) {
  const [version, setVersion] = useState(first)
  const { value, error } = useApi<{ id: number; schema: string; schemaType?: string }>(`${path}/${version}`)
  return (
    <section>
      <div class="controls">
        <label>
          Version
          <select value={version} onChange={(event) => setVersion(Number(event.currentTarget.value))}>
            {versions.map((one) => (
              <option key={one}>{one}</option>
            ))}
          </select>
        </label>
        {value !== null && <span class="muted">{`${value.schemaType ?? 'AVRO'}, id ${value.id}`}</span>}
      </div>
      <Failure error={error} />
      {value !== null && <pre>{readable(value.schema, value.schemaType)}</pre>}
    </section>
  )
}

const readable = (schema: string, type = 'AVRO'): string =>
  type === 'PROTOBUF' ? schema : JSON.stringify(JSON.parse(schema), null, 2)
