/**
 * The fast path for LZ4 and Snappy blocks, in WebAssembly. It decodes valid blocks and gives up on all others. The
 * decoders in TypeScript then decide, and say what is wrong.
 *
 * Copies move whole vectors, so they may carry bytes of an earlier block beyond their end. Those never reach a result:
 * the next copy overwrites them, and a match may only start in what this block has produced.
 * @see lz4-block.ts and snappy-block.ts for the formats
 */
import {
  add,
  and,
  assemble,
  atLeast,
  type Code,
  copyMemory,
  doWhile,
  equal,
  greater,
  increase,
  less,
  load8,
  load16,
  load32,
  loadVector,
  local,
  or,
  returnValue,
  select,
  sequence,
  set,
  shiftLeft,
  shiftRight,
  storeVector,
  subtract,
  vectorBytes,
  when,
} from '../base/assembler.ts'
import { instantiate } from '../base/web-assembly.ts'
import { lastLiterals, matchStartMargin } from './lz4-block.ts'

/** Decodes the input from `at` to `end` into at most `capacity` bytes at `outputAt`. Returns their number, or -1. */
type Decode = (at: number, end: number, capacity: number) => number

interface Decoders {
  readonly lz4: Decode
  readonly snappy: Decode
}

interface Instance extends Decoders {
  readonly memory: Buffer
}

/** The largest block of an LZ4 frame. Only the pages that have been used take up memory. */
const blockBytesMax = 4 * 1024 * 1024
/** More than a decoder can read or write beyond the end of its input or output. */
const slackBytes = 512
/** Large buffers start just after a page boundary, and some processors copy slowly between nearly equal page offsets. */
const outputAt = 2048
const inputAt = outputAt + blockBytesMax + slackBytes

/** Compiled at first use; null where Node cannot run it. */
let instance: Instance | null | undefined

/** Decompresses `block` into `out`, from `from` to `limit` at most. Returns the bytes written, or -1 if it gives up. */
export function tryExpandBlock(
  codec: keyof Decoders,
  block: Buffer,
  out: Buffer,
  from: number,
  limit: number,
): number {
  if (instance === undefined) instance = compile()
  if (instance === null || Math.max(block.length, limit - from) > blockBytesMax) return -1
  instance.memory.set(block, inputAt)
  const size = instance[codec](inputAt, inputAt + block.length, limit - from)
  if (size > 0) instance.memory.copy(out, from, outputAt, outputAt + size)
  return size
}

function compile(): Instance | null {
  const code = assemble(2 * inputAt, { lz4: lz4Function(), snappy: snappyFunction() })
  try {
    const { lz4, snappy, memory } = instantiate<Decoders & { memory: { buffer: ArrayBuffer } }>(code).exports
    return { lz4, snappy, memory: Buffer.from(memory.buffer) }
  } catch {
    // The processor has no vector instructions, or WebAssembly is turned off.
    return null
  }
}

const at = local(0)
const end = local(1)
const capacity = local(2)
const to = local(3)
const token = local(4)
const length = local(5)
const distance = local(6)
const temporary = local(7)

function lz4Function(): Code {
  const addLengthByte = [set(temporary, load8(at)), increase(at, 1), increase(length, temporary)]
  const extendLength = doWhile(addLengthByte, and(equal(temporary, 255), less(at, end)))
  const finish = [
    giveUpIf(or(greater(at, end), greater(to, capacity))),
    giveUpIf(and(less(length, lastLiterals), less(length, to))),
    returnValue(to),
  ]
  const literalsAndMatch = [
    set(token, load8(at)),
    increase(at, 1),
    set(length, shiftRight(token, 4)),
    when(less(length, 15), [copyShortLiterals()], [extendLength, copyLiterals()]),
    when(atLeast(at, end), finish),
    giveUpIf(greater(add(to, matchStartMargin), capacity)),
    set(distance, load16(at)),
    increase(at, 2),
    checkDistance(),
    // The first extra byte of the length is added without a branch, because about every other match has one.
    set(temporary, equal(and(token, 15), 15)),
    set(length, add(add(and(token, 15), 4), and(load8(at), subtract(0, temporary)))),
    increase(at, temporary),
    when(
      less(length, 4 + 15 + 255),
      [copyMatch()],
      [extendLength, giveUpIf(greater(add(to, length), capacity)), copyLongMatch()],
    ),
  ]
  return sequence(doWhile(literalsAndMatch, 1), returnValue(-1))
}

function snappyFunction(): Code {
  const skipDeclaredSize = doWhile(
    [set(token, load8(at)), increase(at, 1)],
    and(atLeast(token, 0x80), less(at, end)),
  )
  const readLongLength = [
    set(temporary, subtract(length, 60)),
    set(length, and(load32(at), shiftRight(-1, subtract(32, shiftLeft(temporary, 3))))),
    giveUpIf(atLeast(length, capacity)),
    increase(length, 1),
    increase(at, temporary),
  ]
  const literals = when(
    atLeast(vectorBytes, length),
    [copyShortLiterals()],
    [when(greater(length, 60), readLongLength), copyLiterals()],
  )
  // Copies of type 1 and 2 alternate unpredictably, so they share a branch. The type is the size of their distance.
  const type = and(token, 3)
  const isNear = equal(type, 1)
  const copy = [
    set(length, select(isNear, add(and(shiftRight(token, 2), 7), 4), length)),
    set(distance, select(isNear, or(shiftLeft(shiftRight(token, 5), 8), load8(at)), load16(at))),
    when(equal(type, 3), [set(distance, load32(at)), increase(at, 1)]),
    increase(at, type),
    checkDistance(),
    copyMatch(),
  ]
  const element = [
    set(token, load8(at)),
    increase(at, 1),
    set(length, add(shiftRight(token, 2), 1)),
    when(type, copy, [literals]),
    giveUpIf(greater(to, capacity)),
  ]
  return sequence(
    skipDeclaredSize,
    doWhile(element, less(at, end)),
    returnValue(select(equal(at, end), to, -1)),
  )
}

function giveUpIf(condition: Code): Code {
  return when(condition, [returnValue(-1)])
}

/** A distance of 0 wraps around, so one comparison refuses that too. */
function checkDistance(): Code {
  return giveUpIf(atLeast(subtract(distance, 1), to))
}

/** Copies at most one vector. It fits into the slack, so the caller can check the bounds afterwards. */
function copyShortLiterals(): Code {
  return sequence(storeVector(to, loadVector(at), outputAt), increase(at, length), increase(to, length))
}

function copyLiterals(): Code {
  const step = [
    storeVector(add(to, temporary), loadVector(add(at, temporary)), outputAt),
    increase(temporary, vectorBytes),
  ]
  return sequence(
    giveUpIf(or(greater(add(at, length), end), greater(add(to, length), capacity))),
    set(temporary, 0),
    doWhile(step, less(temporary, length)),
    increase(at, length),
    increase(to, length),
  )
}

/** Most matches take two vectors and no loop, whose end the processor would mispredict. */
function copyMatch(): Code {
  const matchEnd = temporary
  const copyVector = (offset: number) =>
    storeVector(to, loadVector(subtract(to, distance), outputAt + offset), outputAt + offset)
  const copyTwoVectors = sequence(copyVector(0), copyVector(vectorBytes), increase(to, 2 * vectorBytes))
  const overlaps = less(distance, vectorBytes)
  return sequence(
    set(matchEnd, add(to, length)),
    when(overlaps, [doWhile([copyVector(0), doublePattern()], and(overlaps, less(to, matchEnd)))]),
    copyTwoVectors,
    when(less(to, matchEnd), [doWhile([copyTwoVectors], less(to, matchEnd))]),
    set(to, matchEnd),
  )
}

function copyLongMatch(): Code {
  const matchEnd = temporary
  const rest = subtract(matchEnd, to)
  const target = add(to, outputAt)
  const copy = copyMemory(target, subtract(target, distance), select(less(distance, rest), distance, rest))
  return sequence(
    set(matchEnd, add(to, length)),
    doWhile([copy, doublePattern()], less(to, matchEnd)),
    set(to, matchEnd),
  )
}

/** A match that overlaps itself repeats a pattern. After one copy of the pattern, the next copy can be twice as long. */
function doublePattern(): Code {
  return sequence(increase(to, distance), increase(distance, distance))
}
