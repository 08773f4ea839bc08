/** What several pages share. Text of users reaches the page as text nodes only. */
import type { ComponentChildren } from 'preact'
import { type ApiError, type Loaded, token } from './api.ts'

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

function Failure({ error }: { error: ApiError | null }) {
  if (error === null) return null
  if (error.status !== 401) return <p class="warning">{error.message}</p>
  const signIn = (event: SubmitEvent): void => {
    event.preventDefault()
    token.set(String(new FormData(event.target as HTMLFormElement).get('token')))
    location.reload()
  }
  return (
    <form onSubmit={signIn}>
      <label class="wide">
        This broker wants a token
        <input name="token" type="password" autocomplete="off" />
      </label>
      <button type="submit" class="primary">
        Use it
      </button>
    </form>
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
