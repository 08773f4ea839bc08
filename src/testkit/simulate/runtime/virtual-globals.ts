/** Makes the global sources of time, the client's transport and `process` follow a simulation. */
import fs from 'node:fs'
import os from 'node:os'
import perfHooks, { type EventLoopUtilization } from 'node:perf_hooks'
import { transportKey } from '../../../../client/internal.ts'
import { callerFiles } from './call-stack.ts'
import { nodeProcess, processObjects } from './node-process.ts'
import { intercept, type Overrides } from './overrides.ts'
import type { Processes } from './processes.ts'

const RealDate = Date
const dateNow = intercept(Date, 'now')
const performanceNow = intercept(performance, 'now')
const hrtimeBigint = intercept(nodeProcess.hrtime, 'bigint')
const hrtime = intercept(nodeProcess, 'hrtime')
const uptime = intercept(nodeProcess, 'uptime')
const osUptime = intercept(os, 'uptime')
const loopUtilizations = [performance, perfHooks].map((owner) => intercept(owner, 'eventLoopUtilization'))

const zonedNow = (timeZone: Temporal.TimeZoneLike = Temporal.Now.timeZoneId()) =>
  Temporal.Instant.fromEpochMilliseconds(Date.now()).toZonedDateTimeISO(timeZone)
const temporalNow: Omit<typeof Temporal.Now, 'timeZoneId' | symbol> = {
  instant: () => Temporal.Instant.fromEpochMilliseconds(Date.now()),
  zonedDateTimeISO: zonedNow,
  plainDateTimeISO: (timeZone) => zonedNow(timeZone).toPlainDateTime(),
  plainDateISO: (timeZone) => zonedNow(timeZone).toPlainDate(),
  plainTimeISO: (timeZone) => zonedNow(timeZone).toPlainTime(),
}
/** Empty on a runtime without Temporal. */
const temporalClocks = Object.entries('Temporal' in globalThis ? temporalNow : {}).map(([name, virtual]) => ({
  name,
  virtual,
  interceptor: intercept(Temporal.Now, name),
}))

/** A proxy, so that dates from before and after the simulation are instances of the same class. */
const VirtualDate = new Proxy(RealDate, {
  apply: (real) => new real(real.now()).toString(),
  construct: (real, args, subclass) =>
    Reflect.construct(real, args.length > 0 ? args : [real.now()], subclass),
})

export function installGlobals(overrides: Overrides, processes: Processes): void {
  overrides.define(globalThis, transportKey, { get: () => processes.current.transport })
  installClocks(overrides, processes)
  installProcess(overrides, processes)
  installImports(overrides)
}

/** The wrappers are set again, because a test's fake timers or mocks may have taken their place. */
function installClocks(overrides: Overrides, { world: { clock } }: Processes): void {
  const nanoseconds = (): bigint => BigInt(Math.round(clock.monotonic() * 1e6))
  overrides.redirect(dateNow, () => clock.now())
  overrides.redirect(performanceNow, () => clock.monotonic())
  overrides.redirect(uptime, () => clock.monotonic() / 1000)
  overrides.redirect(osUptime, () => clock.monotonic() / 1000)
  // Virtual time passes only while all code waits, so the event loop is always idle.
  for (const utilization of loopUtilizations)
    overrides.redirect(utilization, (first?: EventLoopUtilization, second?: EventLoopUtilization) => ({
      idle: first && second ? first.idle - second.idle : clock.monotonic() - (first?.idle ?? 0),
      active: 0,
      utilization: 0,
    }))
  for (const { name, virtual, interceptor } of temporalClocks) {
    overrides.redirect(interceptor, virtual)
    overrides.set(Temporal.Now, name, interceptor.wrapper)
  }
  overrides.redirect(hrtimeBigint, nanoseconds)
  overrides.redirect(hrtime, ([seconds, rest]: [number, number] = [0, 0]) => {
    const elapsed = nanoseconds() - BigInt(seconds) * 1_000_000_000n - BigInt(rest)
    return [Number(elapsed / 1_000_000_000n), Number(elapsed % 1_000_000_000n)]
  })
  overrides.set(globalThis, 'Date', VirtualDate)
  overrides.set(RealDate, 'now', dateNow.wrapper)
  overrides.set(RealDate.prototype, 'constructor', VirtualDate)
  overrides.set(performance, 'now', performanceNow.wrapper)
  overrides.set(performance, 'timeOrigin', Math.round(clock.now() - clock.monotonic()))
  for (const owner of processObjects) {
    overrides.set(owner, 'hrtime', hrtime.wrapper)
    overrides.set(owner, 'uptime', uptime.wrapper)
  }
}

const shutdownEvents = /^(SIG|uncaughtException)/

/** An application that ends itself ends only its simulated process. Its shutdown handlers are removed with that. */
function installProcess(overrides: Overrides, processes: Processes): void {
  for (const owner of processObjects) {
    const emitter: NodeJS.EventEmitter = owner
    const onListener = (event: string | symbol, listener: () => void): void => {
      // An unhandled rejection fails the seed, and a listener would also get those of other instances.
      if (event === 'unhandledRejection') queueMicrotask(() => emitter.off(event, listener))
      if (shutdownEvents.test(String(event))) processes.current.onEnd(() => emitter.off(event, listener))
    }
    emitter.on('newListener', onListener)
    overrides.onRestore(() => emitter.off('newListener', onListener))
    const kill = owner.kill.bind(owner)
    overrides.set(owner, 'exit', (code = 0) => processes.current.exit(`process.exit(${code})`))
    overrides.set(owner, 'abort', () => processes.current.exit('process.abort()'))
    overrides.set(owner, 'kill', (pid: number, signal?: string | number) =>
      pid === owner.pid && signal !== 0
        ? processes.current.exit('process.kill(process.pid)')
        : kill(pid, signal),
    )
  }
}

/** Lets `import()` complete without the event loop: Node's module loader gets a `readFile` that blocks. */
function installImports(overrides: Overrides): void {
  let readFile: unknown = fs.promises.readFile
  const blocking = async (file: URL): Promise<Buffer> => fs.readFileSync(file)
  const get = (): unknown =>
    callerFiles(get, 1)[0]?.startsWith('node:internal/modules/') ? blocking : readFile
  const set = (mock: unknown): void => {
    readFile = mock
  }
  overrides.define(fs.promises, 'readFile', { get, set })
}
