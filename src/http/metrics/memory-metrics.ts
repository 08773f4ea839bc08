/** The use of each share of the memory budget. */
import {
  fillRatio,
  type MemoryUse,
  memoryShares,
  type ShareName,
  shareLabel,
} from '../../config/memory-budget.ts'
import type { HttpContext } from '../context.ts'
import { gauge, type Metric, type Samples } from './metric.ts'

const allShares = Object.keys(memoryShares) as ShareName[]

const samplesOf =
  (names: readonly ShareName[], read: (use: MemoryUse) => number) =>
  ({ memoryUses }: HttpContext): Samples<'use'> => {
    const uses = memoryUses()
    return names.map((name) => [{ use: shareLabel(name) }, read(uses[name])])
  }

export const memoryMetrics: readonly Metric<HttpContext>[] = [
  gauge(
    'lograft_memory_bytes',
    ['use'],
    'Memory in use, for each share of the memory budget.',
    samplesOf(allShares, ({ bytes }) => bytes),
  ),
  gauge(
    'lograft_memory_limit_bytes',
    ['use'],
    'Size of each share on this broker.',
    samplesOf(allShares, ({ bytesMax }) => Math.floor(bytesMax)),
  ),
  gauge(
    'lograft_memory_fill_ratio',
    ['use'],
    'Used fraction of each share that is not a cache. For groups and transactions, that of the fullest coordinator.',
    samplesOf(
      allShares.filter((name) => memoryShares[name].isCache !== true),
      fillRatio,
    ),
  ),
  gauge(
    'lograft_spool_bytes',
    [],
    'Disk space for requests and responses of slow clients.',
    ({ spoolBytes }) => spoolBytes(),
  ),
]
