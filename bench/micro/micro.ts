/** Single functions in CPU time, which other processes disturb less than elapsed time. */
import { type Benchmark, type Options, oneByOne, type Samples } from '../benchmark.ts'
import { inTurns } from '../turns.ts'
import { type Micro, recordMicros } from './records.ts'

export const micro: Benchmark = {
  summary: 'the CPU time of single functions; --save before a change, to compare with it afterwards',
  flags: [],
  scenarios: [{ name: 'records', title: 'records' }],
  run: oneByOne((_, options) => measure(recordMicros(), options)),
}

async function measure(micros: readonly Micro[], { quick }: Options): Promise<Samples> {
  const sampleMicroseconds = quick ? 1000 : 20_000
  const calibrated: (Micro & { readonly calls: number })[] = []
  for (const one of micros) {
    let calls = 1
    while ((await cpuMicrosecondsOf(one.run, calls)) < sampleMicroseconds) calls *= 2
    calibrated.push({ ...one, calls })
  }
  return await inTurns([{ name: 'lograft' }], { rounds: 21, quick }, async () => {
    const sample: Record<string, number> = {}
    for (const { what, run, pieces = 1, calls } of calibrated)
      sample[`${what}, µs`] = (await cpuMicrosecondsOf(run, calls)) / calls / pieces
    return sample
  })
}

async function cpuMicrosecondsOf(run: () => unknown, calls: number): Promise<number> {
  const before = process.cpuUsage()
  for (let call = 0; call < calls; call++) {
    const result = run()
    // An unconditional await would cost more than some of the calls.
    if (result instanceof Promise) await result
  }
  const { user, system } = process.cpuUsage(before)
  return user + system
}
