/**
 * The property of every machine: a decision that the executor accepts can be encoded, gives a follower the state
 * of the leader, and survives an image. No decision throws, and none that a deadline triggers is rejected.
 */
import assert from 'node:assert/strict'
import type { Test } from 'tap'
import { Refused } from '../../../src/base/errors.ts'
import { encodeDecision } from '../../../src/machines/encoded-decision.ts'
import type { Machine } from '../../../src/machines/machine.ts'
import fc from '../../support/fast-check.ts'
import { testSeed } from '../../support/seed.ts'
import { runs } from './hostile.ts'

const extraSeedsMax = 30

export interface Subject<
  State,
  Command extends { type: string },
  Change extends { type: string },
  Volatile,
  Replies extends Record<string, unknown>,
> {
  readonly machine: Machine<State, Command, Change, Volatile, Replies>
  /** Run before each history. */
  readonly setup?: readonly Command[]
  readonly commands: fc.Arbitrary<Command>
  /** Fills in what a client would have learned from earlier replies. */
  resolve?(command: Command, state: Readonly<State>): Command
  /** The replicated part of the state, as plain data. */
  replicated(state: Readonly<State>): unknown
  /** Throws if a broker could not work with the state. */
  check?(state: Readonly<State>): void
  /** The types of change that the histories must reach. */
  readonly changeTypes: readonly Change['type'][]
  readonly runs: number
}

export function unlessRefused<T>(attempt: () => T): T | null {
  try {
    return attempt()
  } catch (error) {
    if (!(error instanceof Refused)) throw error
    return null
  }
}

const step = <Command>(commands: fc.Arbitrary<Command>) =>
  fc.oneof(
    { arbitrary: commands, weight: 20 },
    { arbitrary: fc.constantFrom(0.5, 4000, 70_000, 8 * 86_400_000), weight: 3 },
    { arbitrary: fc.constant('failover' as const), weight: 1 },
  )

export async function assertAlwaysApplies<
  State,
  Command extends { type: string },
  Change extends { type: string },
  Volatile,
  Replies extends Record<string, unknown>,
>(t: Test, subject: Subject<State, Command, Change, Volatile, Replies>): Promise<void> {
  const { machine, replicated } = subject
  const reached = new Set<string>()
  const history = fc.array(step(subject.commands), { maxLength: 60, size: 'max' })
  const property = fc.property(history, (steps) => {
    let leader = machine.empty()
    let follower = machine.empty()
    let elapsedMs = 0
    let token = 0
    const now = () => ({ wallMs: 1_700_000_000_000.5 + elapsedMs, monotonicMs: elapsedMs })
    const restored = () => machine.image.decode(machine.image.encode(follower))
    const execute = (command: Command): boolean => {
      const decision = machine.decide(leader, command, now(), ++token)
      const records = unlessRefused(() => encodeDecision(machine, decision))
      if (records === null) return false
      for (const { change, key, value } of records) {
        reached.add(change.type)
        machine.apply(leader, change)
        machine.apply(follower, machine.changes.decode(key, value))
      }
      for (const change of decision.volatile) machine.applyVolatile(leader, change, now())
      if (records.length === 0) return true
      assert.deepEqual(replicated(follower), replicated(leader), 'a follower has the state of the leader')
      assert.deepEqual(replicated(restored()), replicated(leader), 'an image has the state of the leader')
      subject.check?.(follower)
      return true
    }
    machine.onLead(leader, now())
    for (const command of subject.setup ?? []) assert.ok(execute(command))
    for (const next of steps) {
      if (next === 'failover') {
        machine.onResign(leader)
        ;[leader, follower] = [restored(), leader]
        machine.onLead(leader, now())
      } else if (typeof next === 'number') elapsedMs += next
      else execute(subject.resolve?.(next, leader) ?? next)
      for (let ticks = 0; !(machine.deadline(leader) > elapsedMs); ticks++) {
        assert.ok(ticks < 100, 'a deadline that was handled moves into the future')
        assert.ok(execute(machine.onDeadline()), 'what a deadline decides can be encoded')
      }
    }
  })
  await fc.assert(property, runs(subject.runs))
  // Whether the histories reach a rare change depends on the seed.
  const missing = () => subject.changeTypes.filter((type) => !reached.has(type))
  for (let extra = 1; extra <= extraSeedsMax && missing().length > 0; extra++)
    await fc.assert(property, { ...runs(subject.runs), seed: testSeed + extra })
  t.same(missing(), [], 'the histories reach every type of change')
}
