/** Warns of a snapshot whose following records are deleted, for example by a limit of `snapshot,delete`. */
import type { RestoredSnapshot } from '../../../client/client.ts'
import { defaultName, seriesLabel } from '../../protocol/snapshot-series.ts'
import { count } from './format.ts'
import { printWarning } from './terminal.ts'

export function warnOfGap({
  topic,
  partition,
  name = defaultName,
  version = 1,
  gap,
}: Pick<RestoredSnapshot, 'topic' | 'partition' | 'name' | 'version' | 'gap'>): void {
  if (gap === undefined) return
  const label = name === defaultName ? '' : `${seriesLabel({ name, version })} `
  printWarning(
    `the newest snapshot ${label}of ${topic}-${partition} is at offset ${gap.from}, but the log starts at ${gap.to}. ` +
      `A state that is restored from it lacks ${count(gap.to - gap.from, 'deleted record')}. ` +
      `To continue, save a snapshot at offset ${gap.to} or later`,
  )
}
