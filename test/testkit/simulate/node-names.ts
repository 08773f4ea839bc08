/** Prints the places where Node could gain a clock or a source of randomness. node-names.txt is its reviewed output. */
import crypto from 'node:crypto'
import { builtinModules } from 'node:module'
import os from 'node:os'
import perfHooks from 'node:perf_hooks'
import timers from 'node:timers'
import util from 'node:util'

function namesOf(owner: object): string[] {
  const parent: object | null = Object.getPrototypeOf(owner)
  const own = Object.getOwnPropertyNames(owner)
  return parent === null || parent === Object.prototype ? own : [...own, ...namesOf(parent)]
}

const owners = {
  ...{ globalThis, Math, Date, Temporal, 'Temporal.Now': Temporal.Now, Atomics, process, os, util },
  ...{ performance, perfHooks, timers, 'timers.promises': timers.promises },
  ...{ crypto, webcrypto: crypto.webcrypto, subtle: crypto.subtle },
}
// Node's own code keeps private copies of the clocks, which no replacement of a global reaches.
const sources: Record<string, unknown> = Reflect.get(process, 'binding')('natives')
const readsClock = /\b(DateNow|MathRandom|getLibuvNow)\b|new Date\(\)|[^.\w](now|hrtime|hrtimeBigInt)\(/

const lists = {
  ...Object.fromEntries(Object.entries(owners).map(([name, owner]) => [name, namesOf(owner)])),
  modules: builtinModules,
  'modules that read a clock': Object.keys(sources).filter((name) => readsClock.test(String(sources[name]))),
}
for (const [owner, names] of Object.entries(lists))
  console.log(
    `${owner}: ${[...new Set(names)]
      .filter((name) => !name.startsWith('_'))
      .sort()
      .join(' ')}`,
  )
