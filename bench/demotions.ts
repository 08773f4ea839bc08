/** Tells how lograft's brokers have judged their own health during a benchmark. */
import type { BrokerProcess } from '../test/support/broker-process.ts'

const warnLevel = 40

/** Prints the first warning of each kind, which shows whether and when a sick broker has noticed its fault. */
export function reportWarnings({ id, events, counts }: BrokerProcess): void {
  for (const [name, count] of counts) {
    const first = events.find(({ event, level }) => event === name && level >= warnLevel)
    if (first === undefined) continue
    process.stderr.write(
      `broker ${id}: ${count} × ${name}, from ${new Date(first.time).toISOString()}: ${first.msg}\n`,
    )
  }
}

/** Fails the command if a healthy broker was demoted. The run continues, so that its remaining rows are not lost. */
export function reportDemotions(contestant: string, demotions: readonly string[]): void {
  if (demotions.length === 0) process.stderr.write(`${contestant}: no healthy broker was demoted\n`)
  for (const demotion of demotions) {
    process.stderr.write(`FAILED: ${contestant}: ${demotion}\n`)
    process.exitCode = 1
  }
}
