import type { AnyApi } from '../../src/protocol/notation.ts'
import { requiredAcls } from './required-acls.ts'

/** The API table of docs/reference/apis.md, with a row for each API. */
export function compatibilityTable(apis: Iterable<AnyApi>): string {
  const rows = [...apis].map(
    (api) =>
      `| ${api.key} | ${api.name} | ${versions(api)} | ${flexible(api)} | ${requiredAcls[api.name]} |\n`,
  )
  return `| key | API | versions | flexible from | needs |\n|---:|---|---|---|---|\n${rows.join('')}`
}

function versions({ min, max, advertisedMin }: AnyApi): string {
  const served = min === max ? `${min}` : `${min}-${max}`
  return advertisedMin === min ? served : `${served} (advertised from ${advertisedMin})`
}

function flexible({ flexible, max }: AnyApi): string {
  return flexible === null || flexible > max ? '-' : `${flexible}`
}
