/** Draws the history of a soak as SVG: a panel for each resource, and a line for each process. */
import type { History, ProcessSample } from './samples.ts'

const panels: readonly (readonly [field: keyof ProcessSample, title: string, unit: number])[] = [
  ['heap', 'Heap without code, MB', 1e6],
  ['buffers', 'Buffers without caches, MB', 1e6],
  ['peakRss', 'Peak resident memory, MB', 1e6],
  ['descriptors', 'Descriptors', 1],
  ['files', 'Files', 1],
  ['disk', 'Disk, MB', 1e6],
]
const colors = ['#0072b2', '#d55e00', '#009e73', '#777777']
const [width, height] = [230, 130]

/** Rounds up to one significant digit. */
function axisEnd(value: number): number {
  const unit = 10 ** Math.floor(Math.log10(value))
  return Math.ceil(value / unit) * unit
}

export function chartOf(history: History): string {
  const series = Object.values(history)
  const minutes = Math.max(1, ...series.flat().map(({ minute }) => minute))
  const drawn = panels.flatMap(([field, title, unit], at) => {
    const top = axisEnd(Math.max(1, ...series.flat().map((sample) => sample[field] / unit)))
    const lines = series.map((samples, i) => {
      const points = samples.map((one) =>
        [(width * one.minute) / minutes, height * (1 - one[field] / unit / top)]
          .map((n) => n.toFixed(1))
          .join(),
      )
      return `<polyline fill="none" stroke="${colors[i]}" stroke-width="1.5" points="${points.join(' ')}"/>`
    })
    const ticks = [0, 0.5, 1].flatMap((share) => [
      `<path d="M0 ${height * share}h${width}" stroke="#ddd"/>`,
      `<text x="-6" y="${height * (1 - share) + 4}" text-anchor="end">${top * share}</text>`,
      `<text x="${width * share}" y="${height + 18}" text-anchor="middle">${Math.round(minutes) * share} min</text>`,
    ])
    return [
      `<g transform="translate(${45 + 295 * (at % 3)} ${60 + 195 * Math.floor(at / 3)})">`,
      `<text y="-12" font-weight="bold">${title}</text>`,
      ...ticks,
      ...lines,
      '</g>',
    ]
  })
  return [
    '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 900 420" font-family="sans-serif" font-size="12">',
    '<title>The resources of three brokers and a client under steady work</title>',
    '<rect width="900" height="420" fill="#fff"/>',
    ...Object.keys(history).map(
      (name, i) => `<text x="${45 + 90 * i}" y="20" fill="${colors[i]}">— ${name}</text>`,
    ),
    ...drawn,
    '</svg>\n',
  ].join('\n')
}
