import { readFile } from 'node:fs'
import { runInThisContext } from 'node:vm'
import t from 'tap'
import { failureOf, quiet, replayed } from './failures.ts'

t.test('marks and measures use virtual time, and end with their run', async (t) => {
  const durations = await replayed(async ({ sleep }) => {
    performance.mark('a')
    await sleep(200)
    performance.mark('b')
    performance.mark('given', { startTime: performance.now() + 7 })
    await sleep(100)
    performance.measure('span', 'a', 'b')
    performance.measure('span', 'a')
    performance.measure('span', { start: 'a', duration: 5 })
    performance.measure('span', { start: 'b' })
    performance.measure('span', { start: 'b', end: 'given' })
    const spans = performance.getEntriesByName('span').map(({ duration }) => Math.round(duration))
    return [...spans, performance.measure('all').duration - performance.now()]
  })
  t.strictSame(durations, [200, 300, 5, 100, 7, 0])
  t.strictSame(performance.getEntriesByName('a'), [])
})

t.test('a date format defaults to the virtual date', async (t) => {
  const year = new Intl.DateTimeFormat('en', { year: 'numeric', timeZone: 'UTC' })
  const years = await replayed(() => [year.format(), year.formatToParts()[0]?.value, year.format(0)])
  t.strictSame(years, ['2023', '2023', '1970'])
  t.not(year.format(), '2023')
})

t.test('WebAssembly compiles and instantiates', async (t) => {
  type Compiler = Record<'compile' | 'instantiate', (source: object) => Promise<object>>
  const wasm: Compiler = Reflect.get(globalThis, 'WebAssembly')
  const empty = Buffer.from('\0asm\x01\0\0\0')
  const classes = await replayed(async () => {
    const results: object[] = [
      ...Object.values(await wasm.instantiate(empty)),
      await wasm.instantiate(await wasm.compile(empty)),
      await wasm.instantiate(Buffer.from('invalid')).catch((error: Error) => error),
    ]
    return results.map((result) => result.constructor.name)
  })
  t.strictSame(classes, ['Module', 'Instance', 'Instance', 'CompileError'])
})

t.test("the report of a hang begins with a library's file I/O and its remedy", async (t) => {
  const library: (read: typeof readFile, file: URL) => Promise<unknown> = runInThisContext(
    '(read, file) => new Promise((resolve) => read(file, resolve))',
    { filename: '/shop/node_modules/migrator/index.js' },
  )
  const { message } = await failureOf({ ...quiet, timeLimit: '1s' }, () =>
    library(readFile, new URL(import.meta.url)),
  )
  t.match(
    message,
    /^.*hangs\. This cannot complete .* real file I\/O .*\n.*load them before.*\nIf nothing waits/,
  )
  t.equal(message.match(/real file I\/O/g)?.length, 1)
})
