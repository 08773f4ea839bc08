/** The configs of a topic or a broker, with those that differ from their defaults first. */
import type { ComponentChildren } from 'preact'
import { parseAmount, unitOf } from '../../base/units.ts'
import type { ResponseFrom } from '../api/call.ts'
import { asSentence, formatDuration, formatSize, unknownValue } from '../text/format.ts'
import { Filter, filtered } from './fields.tsx'
import { Badge, Empty } from './states.tsx'
import { Table } from './table.tsx'
import { Text } from './text.tsx'

export type Config = ResponseFrom<'GET /api/topics/:topic/configs'>[number] & {
  readonly isSensitive?: boolean
}

interface ConfigTableProps {
  readonly configs: readonly Config[]
  readonly actionOf?: (config: Config) => ComponentChildren
}

export function ConfigTable({ configs, actionOf }: ConfigTableProps) {
  return (
    <>
      <div class="toolbar">
        <Filter label="Filter configs" />
      </div>
      <div class="card">
        <Table
          label="Configs"
          rows={filtered(configs, ({ name }) => name).sort(
            (a, b) => Number(a.isDefault) - Number(b.isDefault) || a.name.localeCompare(b.name),
          )}
          keyOf={({ name }) => name}
          empty={<Empty title="No config matches the filter" icon="search" />}
          columns={[
            {
              title: 'Config',
              layout: 'wrap',
              cell: ({ name, isDefault, documentation }) => (
                <>
                  <span class="badges">
                    <b>{name}</b>
                    {!isDefault && <Badge tone="info">Changed</Badge>}
                  </span>
                  <p class="muted optional">{documentation && asSentence(documentation)}</p>
                </>
              ),
            },
            {
              title: 'Value',
              cell: (config) => (
                <span class="config-value">
                  <code>
                    <Text value={config.value ?? unknownValue} lengthMax={2000} />
                  </code>
                  <p class="muted">{config.isSensitive ? 'secret, never shown' : meaningOf(config)}</p>
                </span>
              ),
            },
            ...(actionOf === undefined ? [] : [{ title: 'Action', cell: actionOf }]),
          ]}
        />
      </div>
    </>
  )
}

/** A duration or size in a readable unit. Kafka uses the largest 64-bit integer for "no limit". */
export function meaningOf({ name, value }: Pick<Config, 'name' | 'value'>): string {
  const unit = unitOf(name)
  const format = unit === 'milliseconds' ? formatDuration : unit === 'bytes' ? formatSize : null
  const number = parseAmount(value ?? '', unit)
  if (format === null || number === null) return ''
  if (number === -1 || number >= Number.MAX_SAFE_INTEGER) return 'no limit'
  return number < 1000 ? '' : format(number)
}
