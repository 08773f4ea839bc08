/** A horizontal bar chart in SVG, with a pair of bars for each workload. */
import { type Comparison, formatNumber } from './results.ts'

const width = 750
const margin = 16
const barsLeft = 280
/** Leaves space for the value after the longest bar. */
const barWidthMax = width - barsLeft - 70
const barHeight = 15
const groupHeight = 44
const headerHeight = 68

/** The chart paints its own background, so it stays legible when the page's theme differs from the system's. */
const style = `
text { font: 13px system-ui, -apple-system, "Segoe UI", sans-serif; fill: #1f2328 }
.title { font-size: 15px; font-weight: 600 } .end { text-anchor: end }
.card { fill: #fff; stroke: #d1d9e0 } .lograft { fill: #0969da } .peer { fill: #a5adb7 }
@media (prefers-color-scheme: dark) {
  text { fill: #f0f6fc } .card { fill: #0d1117; stroke: #3d444d } .lograft { fill: #58a6ff } .peer { fill: #656c76 }
}`

const series = [
  { key: 'lograft', legend: 'lograft (syncs before it acknowledges)', legendLeft: margin },
  { key: 'peer', legend: 'Apache Kafka (does not sync)', legendLeft: 320 },
] as const

const escaped = (content: string) => content.replace(/[&<>]/g, (character) => `&#${character.charCodeAt(0)};`)
const text = (x: number, y: number, content: string, className?: string) =>
  `<text x="${x}" y="${y}"${className === undefined ? '' : ` class="${className}"`}>${escaped(content)}</text>`
const bar = (x: number, y: number, length: number, className: string) =>
  `<rect x="${x}" y="${y}" width="${length}" height="${barHeight}" rx="2" class="${className}"/>`

/** The scale is linear and starts at zero. */
export function barChart(title: string, comparisons: readonly Comparison[]): string {
  const height = headerHeight + comparisons.length * groupHeight + 4
  const largest = Math.max(...comparisons.flatMap(({ lograft, peer }) => [lograft, peer]))
  const legends = series.map(
    ({ key, legend, legendLeft }) => bar(legendLeft, 38, barHeight, key) + text(legendLeft + 22, 50, legend),
  )
  const groups = comparisons.flatMap((comparison, index) => {
    const top = headerHeight + index * groupHeight
    const bars = series.map(({ key }, position) => {
      const y = top + position * (barHeight + 2)
      const length = Math.round((comparison[key] / largest) * barWidthMax)
      return (
        bar(barsLeft, y, length, key) + text(barsLeft + length + 6, y + 12, formatNumber(comparison[key]))
      )
    })
    return [label(comparison.workload.title, top), ...bars]
  })
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" role="img">`,
    `<title>${escaped(title)}</title>`,
    `<style>${style}\n</style>`,
    `<rect x="0.5" y="0.5" width="${width - 1}" height="${height - 1}" rx="6" class="card"/>`,
    text(margin, 26, title, 'title'),
    ...legends,
    ...groups,
    '</svg>\n',
  ].join('\n')
}

/** Two lines, broken at the first comma. */
function label(title: string, top: number): string {
  const [first = '', ...rest] = title.split(', ')
  return [first, rest.join(', ')]
    .map((line, index) => text(barsLeft - 10, top + 12 + index * 17, line, 'end'))
    .join('')
}
