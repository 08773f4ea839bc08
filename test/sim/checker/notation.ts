/**
 * Histories as text, for tests that are easy to read. Each line is an operation. Operations follow each other
 * unless `[began,ended]` says otherwise.
 *
 *     p1 send a @0                 acknowledged at 0, acks=all, ordered
 *     p1 send b info               also: fail, acks=1, acks=0, loose (no promise of order)
 *     [5,9] c1 poll 0:a 1:b hw=2   start= sets the log start, `final` marks the final reading
 *     c1 seek
 *     c1 latest 2                  c1 earliest 0
 *     c1 trim 3
 *     g1 commit 5, g1 committed 5  by the group of this name
 *     power                        a loss of power
 *     policy ms=10 bytes=100 record=10 jumped=0
 *     unsynced
 *     early start=3                a log start that is not committed
 *     loss                         an operator has accepted one
 *     copy n1 0:a 1:b hw=2 start=0
 *
 * Everything concerns the key k unless a line has `key=x`. One step of the sequence takes 100 ms.
 */
import type { AnomalyKind, Copy, History, Operation, Outcome, Policy } from './history.ts'

const unlimitedPolicy = { retentionMs: -1, retentionBytes: -1, recordBytesMax: 1, jumpedMs: 0 }
/** The line of one line: those without a name, and those of the form name=value. */
class Line {
  readonly free: string[] = []
  readonly #named = new Map<string, string>()

  constructor(text: string) {
    for (const word of text.split(/\s+/).filter(Boolean)) {
      const at = word.indexOf('=')
      if (at > 0) this.#named.set(word.slice(0, at), word.slice(at + 1))
      else this.free.push(word)
    }
  }

  number(name: string, otherwise: number): number {
    const text = this.#named.get(name)
    return text === undefined ? otherwise : Number(text)
  }

  get key(): string {
    return this.#named.get('key') ?? 'k'
  }

  has(word: string): boolean {
    return this.free.includes(word)
  }

  get outcome(): Outcome {
    return this.has('fail') ? 'fail' : this.has('info') ? 'info' : 'ok'
  }

  get records(): [number, string][] {
    return this.free
      .filter((word) => /^\d+:/.test(word))
      .map((word) => {
        const [offset = '', value = ''] = word.split(':')
        return [Number(offset), value]
      })
  }

  get offset(): number | null {
    const word = this.free.find((one) => one.startsWith('@'))
    return word === undefined ? null : Number(word.slice(1))
  }
}

export function historyOf(text: string): History {
  const operations: Operation[] = []
  const disruptions: number[] = []
  const policies = new Map<string, Policy>()
  const unsynced = new Set<string>()
  const earlyStarts = new Set<string>()
  const startedOver = new Set<string>()
  const copies: Copy[] = []
  let clock = 0
  for (const words of text
    .split('\n')
    .map((trimmed) => trimmed.trim())
    .filter((trimmed) => trimmed !== '')) {
    const at = /^\[(\d+),(\d+|never)\]\s*/.exec(words)
    const line = new Line(at === null ? words : words.slice(at[0].length))
    const { key } = line
    const began = at === null ? ++clock : Number(at[1])
    const ended = at === null ? ++clock : at[2] === 'never' ? Infinity : Number(at[2])
    const [process = '', verb = '', argument = ''] = line.free
    if (process === 'power') disruptions.push(began)
    else if (process === 'unsynced') unsynced.add(key)
    else if (process === 'early') earlyStarts.add(`${key} ${line.number('start', 0)}`)
    else if (process === 'loss') startedOver.add(key)
    else if (process === 'policy') policies.set(key, policyOf(line))
    else if (process === 'copy') {
      const [start, highWatermark] = [line.number('start', 0), line.number('hw', 0)]
      copies.push({ key, node: verb, start, highWatermark, records: new Map(line.records) })
    } else {
      const timed = { process, key, began, ended, outcome: line.outcome }
      operations.push(operationOf(verb, argument, line, timed))
    }
  }
  return { operations, disruptions, policies, unsynced, earlyStarts, startedOver, copies }
}

function policyOf(line: Line): Policy {
  return {
    retentionMs: line.number('ms', unlimitedPolicy.retentionMs),
    retentionBytes: line.number('bytes', unlimitedPolicy.retentionBytes),
    recordBytesMax: line.number('record', unlimitedPolicy.recordBytesMax),
    jumpedMs: line.number('jumped', unlimitedPolicy.jumpedMs),
  }
}

function operationOf(
  verb: string,
  argument: string,
  line: Line,
  timed: { process: string; key: string; began: number; ended: number; outcome: Outcome },
): Operation {
  const endedMs = timed.ended * 100
  switch (verb) {
    case 'send': {
      const acks = line.number('acks', -1) as -1 | 0 | 1
      const send = { value: argument, offset: line.offset, acks, isOrdered: !line.has('loose') }
      return { kind: 'send', ...timed, ...send, beganMs: timed.began * 100 }
    }
    case 'poll': {
      const { records } = line
      const highWatermark = line.number('hw', (records.at(-1)?.[0] ?? -1) + 1)
      const logStart = line.number('start', 0)
      return {
        kind: 'poll',
        ...timed,
        records,
        highWatermark,
        logStart,
        endedMs,
        isFinal: line.has('final'),
      }
    }
    case 'latest':
    case 'earliest':
      return { kind: 'bound', ...timed, which: verb, offset: Number(argument), endedMs }
    case 'seek':
      return { kind: 'seek', ...timed }
    case 'trim':
      return { kind: 'trim', ...timed, offset: Number(argument) }
    case 'commit':
    case 'committed':
      return { kind: verb, ...timed, group: timed.process, offset: Number(argument) }
    default:
      throw new Error(`there is no operation '${verb}'`)
  }
}

/** A history and the anomalies in it. */
export interface Example {
  readonly name: string
  readonly text: string
  readonly expected: readonly AnomalyKind[]
}
