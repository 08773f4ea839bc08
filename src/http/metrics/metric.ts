/**
 * Declares metrics and writes them in Prometheus' text format. docs/reference/metrics.md is generated from the
 * declarations.
 * @source https://prometheus.io/docs/instrumenting/exposition_formats/
 */
import { type DurationHistogram, durationBounds } from '../../io/duration-histogram.ts'

type Labels<Name extends string> = Readonly<Record<Name, string | number>>
/** A value for each set of labels. */
export type Samples<Name extends string, Value = number> = readonly (readonly [Labels<Name>, Value])[]

export interface Metric<Source> {
  readonly name: string
  readonly type: 'counter' | 'gauge' | 'summary' | 'histogram'
  readonly labels: readonly string[]
  readonly help: string
  lines(source: Source): string[]
}

const declare =
  (type: 'counter' | 'gauge' | 'summary') =>
  <Source, const Name extends string>(
    name: string,
    labels: readonly Name[],
    help: string,
    collect: (source: Source) => number | Samples<NoInfer<Name>>,
  ): Metric<Source> => ({
    ...{ name, type, labels, help },
    lines(source) {
      const samples = collect(source)
      if (typeof samples === 'number') return [`${name} ${samples}`]
      return samples.map(([values, value]) => line(name, labels, values, value))
    },
  })

/** Declares a counter. Its name must end with _total, and its unit be a base unit such as seconds or bytes. */
export const counter = declare('counter')
export const gauge = declare('gauge')
/** Only a summary may have the label `quantile`. */
export const summary = declare('summary')

export function histogram<Source, const Name extends string>(
  name: string,
  labels: readonly Name[],
  help: string,
  collect: (source: Source) => Samples<NoInfer<Name>, DurationHistogram>,
): Metric<Source> {
  const linesOf = ([values, { counts, seconds }]: Samples<Name, DurationHistogram>[number]): string[] => {
    let count = 0
    const buckets = [...durationBounds, '+Inf'].map((le, at) => {
      count += counts[at] ?? 0
      return line(`${name}_bucket`, [...labels, 'le'], { ...values, le }, count)
    })
    return [
      ...buckets,
      line(`${name}_sum`, labels, values, seconds),
      line(`${name}_count`, labels, values, count),
    ]
  }
  return { name, type: 'histogram', labels, help, lines: (source) => collect(source).flatMap(linesOf) }
}

export function exposition<Source>(metrics: readonly Metric<Source>[], source: Source): string {
  const lines = metrics.flatMap((metric) => [
    `# HELP ${metric.name} ${metric.help}`,
    `# TYPE ${metric.name} ${metric.type}`,
    ...metric.lines(source),
  ])
  return `${lines.join('\n')}\n`
}

function line(name: string, labels: readonly string[], values: Labels<string>, value: number): string {
  const pairs = labels.map((label) => `${label}="${escaped(String(values[label]))}"`)
  return `${name}${pairs.length === 0 ? '' : `{${pairs.join(',')}}`} ${value}`
}

/**
 * Escapes a label value, which may be any group name. The format can escape no control character but the line feed, so
 * the others are spelled as in \u001b. So is a backslash before a u, or two names could get the same label.
 */
const escaped = (text: string): string =>
  text
    .replace(
      /(?!\n)[\p{Cc}\u2028\u2029]|\\(?=u)/gu,
      (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`,
    )
    .replace(/[\\"]/g, '\\$&')
    .replace(/\n/g, '\\n')

/** Stands for the topics or groups beyond the bound of a metric, which keeps a scrape small. */
export const otherLabel = '(others)'
