/**
 * Writes small WebAssembly modules, so that they need neither a compiler nor a binary in the repository. Each function
 * returns the bytes of an expression or a statement. Integers have 32 bits, and comparisons are unsigned.
 * @source WebAssembly Core Specification 2.0, chapter 5, "Binary Format"
 */

export type Code = readonly number[]
/** A number stands for a constant. */
type Operand = Code | number
/** A parameter or variable. As code, it reads its value. */
export type Local = readonly [opcode: 0x20, index: number]

export const vectorBytes = 16

const i32 = 0x7f
const noResult = 0x40
const end = 0x0b
const pageBytes = 65_536
const variableCount = 8

/** The first three are the parameters. The others start at 0. */
export const local = (index: number): Local => [0x20, index]
export const set = ([, index]: Local, value: Operand): Code => emit([value], 0x21, index)
export const increase = (target: Local, amount: Operand): Code => set(target, add(target, amount))

export const add = (a: Operand, b: Operand): Code => emit([a, b], 0x6a)
export const subtract = (a: Operand, b: Operand): Code => emit([a, b], 0x6b)
export const and = (a: Operand, b: Operand): Code => emit([a, b], 0x71)
export const or = (a: Operand, b: Operand): Code => emit([a, b], 0x72)
export const xor = (a: Operand, b: Operand): Code => emit([a, b], 0x73)
export const shiftLeft = (a: Operand, bits: Operand): Code => emit([a, bits], 0x74)
export const shiftRight = (a: Operand, bits: Operand): Code => emit([a, bits], 0x76)
export const equal = (a: Operand, b: Operand): Code => emit([a, b], 0x46)
export const less = (a: Operand, b: Operand): Code => emit([a, b], 0x49)
export const greater = (a: Operand, b: Operand): Code => emit([a, b], 0x4b)
export const atLeast = (a: Operand, b: Operand): Code => emit([a, b], 0x4f)
/** Evaluates both values, and needs no branch. */
export const select = (condition: Code, ifTrue: Operand, ifFalse: Operand): Code =>
  emit([ifTrue, ifFalse, condition], 0x1b)

export const load8 = (at: Code, offset = 0): Code => emit([at], 0x2d, 0, ...leb128(offset))
export const load16 = (at: Code, offset = 0): Code => emit([at], 0x2f, 0, ...leb128(offset))
export const load32 = (at: Code, offset = 0): Code => emit([at], 0x28, 0, ...leb128(offset))
export const loadVector = (at: Code, offset = 0): Code => emit([at], 0xfd, 0x00, 0, ...leb128(offset))
export const storeVector = (at: Code, value: Code, offset = 0): Code =>
  emit([at, value], 0xfd, 0x0b, 0, ...leb128(offset))
export const xorVectors = (a: Code, b: Code): Code => emit([a, b], 0xfd, 0x51)
export const copyMemory = (to: Code, from: Code, bytes: Code): Code =>
  emit([to, from, bytes], 0xfc, 0x0a, 0, 0)

export const sequence = (...statements: Code[]): Code => emit(statements)
export const when = (condition: Code, ifTrue: Code[], ifFalse: Code[] = []): Code =>
  emit([condition, [0x04, noResult], ...ifTrue, [0x05], ...ifFalse], end)
export const doWhile = (body: Code[], condition: Operand): Code =>
  emit([[0x03, noResult], ...body, condition], 0x0d, 0, end)
export const returnValue = (value: Operand): Code => emit([value], 0x0f)

/** A module that exports its `memory` and these functions. Each takes three integers and returns one. */
export function assemble(memoryBytes: number, functions: Readonly<Record<string, Code>>): Uint8Array {
  const sized = (bytes: Code) => sequence(leb128(bytes.length), bytes)
  const section = (id: number, entries: Code[]) =>
    sequence([id], sized(sequence([entries.length], ...entries)))
  const exported = (name: string, kind: number, index: number) =>
    emit([sized([...Buffer.from(name)])], kind, index)
  const header = [0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0]
  const types = [[0x60, 3, i32, i32, i32, 1, i32]]
  const typeIndexes = Object.keys(functions).map(() => [0])
  const pages = leb128(Math.ceil(memoryBytes / pageBytes))
  // The memory has a maximum, because under ulimit -v Node 26 would otherwise reserve 4 GiB and starve the heap.
  const memories = [[1, ...pages, ...pages]]
  const names = [exported('memory', 2, 0), ...Object.keys(functions).map((name, i) => exported(name, 0, i))]
  const bodies = Object.values(functions).map((body) => sized(emit([[1, variableCount, i32], body], end)))
  return Uint8Array.from(
    sequence(
      header,
      section(1, types),
      section(3, typeIndexes),
      section(5, memories),
      section(7, names),
      section(10, bodies),
    ),
  )
}

/** WebAssembly is a stack machine, so the operands come before their instruction. */
function emit(operands: readonly Operand[], ...instruction: number[]): Code {
  const parts = operands.map((operand) =>
    typeof operand === 'number' ? [0x41, ...leb128(operand)] : operand,
  )
  return ([] as number[]).concat(...parts, instruction)
}

/** Signed LEB128. Unless the value is negative, the result is valid as unsigned LEB128 too. */
function leb128(value: number): number[] {
  return value >= -64 && value < 64 ? [value & 0x7f] : [(value & 0x7f) | 0x80, ...leb128(value >> 7)]
}
