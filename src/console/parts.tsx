/** What several pages share. Text of users reaches the page as text nodes only. */
import type { ComponentChildren } from 'preact'
import type { ApiError, Loaded } from './api.ts'

export const count = (n: number): string => (n < 0 ? '–' : n.toLocaleString('en'))

export function Table({
  head,
  rows,
}: {
  head: readonly string[]
  rows: readonly (readonly ComponentChildren[])[]
}) {
  const isNumber = (cell: ComponentChildren): boolean => typeof cell === 'number'
  const numbers = head.map((_, column) => rows.length > 0 && rows.every((row) => isNumber(row[column])))
  const kind = (column: number): string => (numbers[column] === true ? 'number' : '')
  return (
    <div class="scroll">
      <table>
        <thead>
          <tr>
            {head.map((title, column) => (
              <th key={title} class={kind(column)}>
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row, at) => (
            <tr key={at}>
              {row.map((cell, column) => (
                <td key={head[column]} class={kind(column)}>
                  {typeof cell === 'number' ? count(cell) : cell}
                </td>
              ))}
            </tr>
          ))}
          {rows.length === 0 && (
            <tr>
              <td class="muted" colSpan={head.length}>
                nothing here yet
              </td>
            </tr>
          )}
        </tbody>
      </table>
    </div>
  )
}

export function Failure({ error }: { error: ApiError | null }) {
  return error === null ? null : (
    <p class="warning" role="alert">
      {error.message}
    </p>
  )
}

export function Page<T>({
  title,
  loaded,
  children,
}: {
  title: string
  loaded: Loaded<T>
  children: (value: T) => ComponentChildren
}) {
  return (
    <>
      <h1>{title}</h1>
      <Failure error={loaded.error} />
      {loaded.value === null
        ? loaded.error === null && <p class="muted">loading …</p>
        : children(loaded.value)}
    </>
  )
}
