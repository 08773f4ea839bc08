/** A chart of values over time. Its legend is text, and shows the newest values or those under the pointer. */
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import uPlot from 'uplot'
import { formatTime, plural, unknownValue } from '../text/format.ts'
import { Card } from './page.tsx'
import { useTheme } from './theme.tsx'

export interface Series {
  readonly label: string
  /** One for each time; null leaves a gap. */
  readonly values: readonly (number | null)[]
}

interface ChartProps {
  readonly title: string
  /** Milliseconds since 1970, ascending. */
  readonly times: readonly number[]
  readonly series: readonly Series[]
  readonly format: (value: number) => string
  readonly formatAxis?: (value: number) => string
  /** Places the ticks at powers of two, for sizes. */
  readonly isBinary?: boolean
}

const height = 168
const spanMinSeconds = 60
const powersOfTwo = Array.from({ length: 50 }, (_, power) => 2 ** power)

export function Chart(props: ChartProps) {
  const { title, times, series, format } = props
  const container = useRef<HTMLDivElement>(null)
  const plot = useRef<uPlot | null>(null)
  const [pointed, setPointed] = useState<number | null>(null)
  const theme = useTheme()
  const data = [times.map((time) => time / 1000), ...series.map(({ values }) => values)] as uPlot.AlignedData

  useLayoutEffect(() => {
    const element = container.current
    if (element === null) return undefined
    const created = new uPlot(optionsOf(props, element, setPointed), data, element)
    const resizes = new ResizeObserver(() => created.setSize({ width: element.clientWidth, height }))
    resizes.observe(element)
    plot.current = created
    return () => {
      resizes.disconnect()
      created.destroy()
    }
  }, [theme])
  useLayoutEffect(() => plot.current?.setData(data), [times.at(-1)])

  const at = pointed ?? times.length - 1
  const legend = (
    <ul class="legend">
      {series.map(({ label, values }, index) => (
        <li key={label}>
          <span class={`swatch series-${index}`} />
          {label} <b>{typeof values[at] === 'number' ? format(values[at]) : unknownValue}</b>
        </li>
      ))}
    </ul>
  )
  const values = series.flatMap((one) => one.values).filter((value) => value !== null)
  const gaps = gapsIn(props)
  const summary = values.length === 0 ? 'no samples yet' : `at most ${format(Math.max(...values))}`
  return (
    <Card title={title} aside={legend}>
      <div
        class="chart"
        role="img"
        aria-label={`${title} over time: ${summary}${gaps > 0 ? `, with ${plural(gaps, 'gap')}` : ''}`}
      >
        <div ref={container} />
        {pointed !== null && <time>{formatTime(times[at] ?? -1).slice(11, 19)}</time>}
        {values.length === 0 && <p>No samples yet</p>}
      </div>
    </Card>
  )
}

/** Counts how often all lines break off, for those who cannot see the canvas. */
function gapsIn({ times, series }: ChartProps): number {
  const has = (at: number): boolean => series.some(({ values }) => typeof values[at] === 'number')
  return times.filter((_, at) => has(at - 1) && !has(at)).length
}

/** A canvas cannot use CSS variables, so the browser resolves them here, to `rgb(…)`. */
function colorOf(element: HTMLElement, variable: string): string {
  element.style.color = `var(--${variable})`
  return getComputedStyle(element).color
}

function optionsOf(
  { series, format, formatAxis = format, isBinary }: ChartProps,
  element: HTMLElement,
  onPoint: (index: number | null) => void,
): uPlot.Options {
  const axis = {
    stroke: colorOf(element, 'muted'),
    font: `11px ${getComputedStyle(element).fontFamily}`,
    ticks: { show: false },
  }
  return {
    width: element.clientWidth,
    height,
    padding: [10, 20, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false } },
    hooks: { setCursor: [({ cursor }) => onPoint(cursor.idx ?? null)] },
    scales: {
      x: {
        range: ({ data: [times] }) => {
          const last = times.at(-1) ?? Date.now() / 1000
          return [Math.min(times[0] ?? last, last - spanMinSeconds), last]
        },
      },
      y: { range: (_, __, max) => [0, max > 0 ? max * 1.15 : 1] },
    },
    axes: [
      {
        ...axis,
        size: 28,
        space: 80,
        grid: { show: false },
        values: (_, ticks, __, ___, step) =>
          ticks.map((tick) => formatTime(tick * 1000).slice(11, step < 60 ? 19 : 16)),
      },
      {
        ...axis,
        size: 68,
        space: 28,
        grid: { stroke: colorOf(element, 'line'), width: 1 },
        values: (_, ticks) => ticks.map(formatAxis),
        ...(isBinary ? { incrs: powersOfTwo } : {}),
      },
    ],
    series: [
      {},
      ...series.map((_, index) => {
        const stroke = colorOf(element, `series-${index}`)
        return {
          stroke,
          fill: stroke.replace(')', ', 0.08)'),
          width: 1.75,
          points: { show: false, filter: isolatedPoints },
        }
      }),
    ],
  }
}

/** A sample between two gaps has no line, so it is drawn as a point. */
function isolatedPoints({ data }: uPlot, seriesIndex: number): number[] {
  const values = Array.from<number | null | undefined>(data[seriesIndex] ?? [])
  const has = (at: number): boolean => typeof values[at] === 'number'
  return [...values.keys()].filter((at) => has(at) && !has(at - 1) && !has(at + 1))
}
