/** Passes virtual time to the built-in functions that read the real clock when their caller gives them no time. */
import buffer from 'node:buffer'
import perfHooks from 'node:perf_hooks'
import type { Overrides } from './overrides.ts'

type Format = (date: unknown) => unknown

const formatPrototype = Intl.DateTimeFormat.prototype
/** A copy whose `format` getter and methods stay the real ones. */
const realFormats: object = Object.create(null, Object.getOwnPropertyDescriptors(formatPrototype))

export function installTimeDefaults(overrides: Overrides): void {
  installDateFormats(overrides)
  installUserTiming(overrides)
  installDefault(overrides, [globalThis, buffer], 'File', ([parts, name, options]) => [
    parts,
    name,
    { ...Object(options), lastModified: Object(options).lastModified ?? Date.now() },
  ])
  installDefault(overrides, [globalThis, perfHooks], 'PerformanceMark', ([name, options]) => [
    name,
    { ...Object(options), startTime: Object(options).startTime ?? performance.now() },
  ])
  installEventTimes(overrides)
}

/** Replaces the class `name` with a proxy that completes the arguments of its constructor. */
function installDefault(
  overrides: Overrides,
  owners: readonly object[],
  name: string,
  complete: (args: readonly unknown[]) => unknown[],
): void {
  for (const owner of owners) {
    const real: (new (...args: unknown[]) => object) | undefined = Reflect.get(owner, name)
    if (real === undefined) continue
    const construct = (_: unknown, args: unknown[], subclass: NewableFunction): object =>
      // Node reports a missing argument.
      Reflect.construct(real, args.length < real.length ? args : complete(args), subclass)
    overrides.set(owner, name, new Proxy(real, { construct }))
  }
}

/** Node creates most events itself, so an event gets its virtual time when that is first read. */
function installEventTimes(overrides: Overrides): void {
  const times = new WeakMap<object, number>()
  overrides.define(Event.prototype, 'timeStamp', {
    get(this: object) {
      if (!times.has(this)) times.set(this, performance.now())
      return times.get(this)
    },
  })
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
