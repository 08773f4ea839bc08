/** Passes virtual time to the built-in functions that read the real clock when their caller gives them no time. */
import type { Overrides } from './overrides.ts'

type Format = (date: unknown) => unknown

const formatPrototype = Intl.DateTimeFormat.prototype
/** A copy whose `format` getter and methods stay the real ones. */
const realFormats: object = Object.create(null, Object.getOwnPropertyDescriptors(formatPrototype))

export function installTimeDefaults(overrides: Overrides): void {
  installDateFormats(overrides)
  installUserTiming(overrides)
}

function installDateFormats(overrides: Overrides): void {
  overrides.define(formatPrototype, 'format', {
    get(this: object) {
      const format: Format = Reflect.get(realFormats, 'format', this)
      return (date: unknown = Date.now()) => format(date)
    },
  })
  overrides.set(formatPrototype, 'formatToParts', function (this: object, date: unknown = Date.now()) {
    return (Reflect.get(realFormats, 'formatToParts') as Format).call(this, date)
  })
}

/** The entries of a run are cleared with it, or the next run would find them. */
function installUserTiming(overrides: Overrides): void {
  const mark = Reflect.get(performance, 'mark')
  const measure = Reflect.get(performance, 'measure')
  const marks = new Set<string>()
  const measures = new Set<string>()
  overrides.set(performance, 'mark', (name: string, options?: { readonly startTime?: number }) => {
    const entry = mark.call(performance, name, {
      ...options,
      startTime: options?.startTime ?? performance.now(),
    })
    marks.add(name)
    return entry
  })
  overrides.set(performance, 'measure', (name: string, from?: unknown, endMark?: unknown) => {
    const entry: unknown = Reflect.apply(measure, performance, [name, ...withEnd(from, endMark)])
    measures.add(name)
    return entry
  })
  overrides.onRestore(() => {
    for (const name of marks) performance.clearMarks(name)
    for (const name of measures) performance.clearMeasures(name)
  })
}

/** Completes the arguments of a measure that ends now. `from` is the name of a mark, or options. */
function withEnd(from: unknown, endMark: unknown): unknown[] {
  const options: Record<string, unknown> = typeof from === 'string' ? { start: from } : Object(from)
  const { start, end = endMark, duration, detail } = options
  const hasEnd = end !== undefined || (start !== undefined && duration !== undefined)
  return hasEnd ? [from, endMark] : [{ start, end: performance.now(), detail }]
}
