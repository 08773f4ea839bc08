/** The address after #, `#/SECTION/NAME?PARAMETERS`, holds all state that is worth a link or a reload. */
import { useEffect, useState } from 'preact/hooks'

export interface Address {
  readonly section: string
  readonly name: string | null
  readonly parameters: URLSearchParams
}

/** Null and the empty string remove a parameter. */
export type ParameterChanges = Readonly<Record<string, string | number | null>>

export function parseAddress(hash: string): Address {
  const [, section = '', name, search] = /^#?\/?([^/?]*)\/?([^?]+)?(?:\?(.*))?$/s.exec(hash) ?? []
  return {
    section: section || 'overview',
    name: name === undefined ? null : decoded(name),
    parameters: new URLSearchParams(search),
  }
}

function decoded(name: string): string {
  try {
    return decodeURIComponent(name)
  } catch {
    // A typed address may contain a bare percent sign.
    return name
  }
}

export function linkTo(
  section: string,
  name: string | null = null,
  parameters: ParameterChanges = {},
): string {
  const given = Object.entries(parameters).filter(([, value]) => value !== null && value !== '')
  const search = new URLSearchParams(given.map(([key, value]) => [key, String(value)])).toString()
  return `#/${section}${name === null ? '' : `/${encodeURIComponent(name)}`}${search && `?${search}`}`
}

/** The current address with some parameters changed. */
export function linkWith(changes: ParameterChanges): string {
  const { section, name, parameters } = parseAddress(location.hash)
  return linkTo(section, name, { ...Object.fromEntries(parameters), ...changes })
}

/**
 * Announces a change of the address at once. `hashchange` comes in a later task, by which time a link may have changed
 * the address again. The address in between would never be rendered, so a dialog that Escape has closed would stay
 * mounted, and closed, for the next link.
 */
const navigations = new EventTarget()

export function navigate(link: string, { replace = false } = {}): void {
  if (replace) location.replace(link)
  else location.assign(link)
  navigations.dispatchEvent(new Event('change'))
}

/** Changes parameters without an entry in the history, as a filter does while it is typed. */
export const replaceParameters = (changes: ParameterChanges): void =>
  navigate(linkWith(changes), { replace: true })

/** The application renders again whenever the address changes, so any component may call this. */
export const parameter = (name: string): string => parseAddress(location.hash).parameters.get(name) ?? ''

/** The parameter if it is one of `choices`, otherwise the first of them. */
export function choiceParameter<const T extends string>(name: string, choices: readonly [T, ...T[]]): T {
  return choices.find((choice) => choice === parameter(name)) ?? choices[0]
}

export function integerParameter(name: string): number | null {
  return /^\d{1,15}$/.test(parameter(name)) ? Number(parameter(name)) : null
}

export function useAddress(): Address {
  const [, setHash] = useState(location.hash)
  useEffect(() => {
    const update = (): void => setHash(location.hash)
    const controller = new AbortController()
    const { signal } = controller
    addEventListener('hashchange', update, { signal })
    navigations.addEventListener('change', update, { signal })
    update()
    return () => controller.abort()
  }, [])
  return parseAddress(location.hash)
}
