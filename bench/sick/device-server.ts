/**
 * `node device-server.ts IMAGE DELAY_FILE`: a FUSE file system whose root is the file IMAGE. Descriptor 3 is /dev/fuse.
 * A sync takes as many ms as DELAY_FILE says. The layouts are those of linux/fuse.h, version 7.31.
 */
import { fstatSync, openSync, readFileSync, readSync, writeSync, writevSync } from 'node:fs'
import { constants } from 'node:os'

const opcodes = {
  forget: 2,
  getattr: 3,
  open: 14,
  read: 15,
  write: 16,
  statfs: 17,
  release: 18,
  fsync: 20,
  init: 26,
  interrupt: 36,
}
const fuse = 3
const requestHeaderBytes = 40
const writeHeaderBytes = 40
const writeBytesMax = 128 * 1024
const directIoFlag = 1

const [imagePath = '', delayPath = ''] = process.argv.slice(2)
const image = openSync(imagePath, 'r+')

/** Returns a structure that is zero except for these 32-bit fields, by offset. */
function struct(bytes: number, fields: Readonly<Record<number, number>> = {}): Buffer {
  const buffer = Buffer.alloc(bytes)
  for (const [offset, value] of Object.entries(fields)) buffer.writeInt32LE(value, Number(offset))
  return buffer
}

/** Returns the body of the response, or null for an operation that is not supported. */
function execute(opcode: number, body: Buffer): Buffer | null {
  const [position, length] = [Number(body.readBigUInt64LE(8)), body.readUInt32LE(16)]
  switch (opcode) {
    case opcodes.init:
      return struct(64, { 0: 7, 4: 31, 20: writeBytesMax })
    case opcodes.getattr: {
      const { size, mode, nlink } = fstatSync(image)
      const attributes = struct(104, { 76: mode, 80: nlink })
      attributes.writeBigUInt64LE(BigInt(size), 24)
      return attributes
    }
    case opcodes.statfs:
      return struct(80)
    case opcodes.open:
      return struct(16, { 8: directIoFlag })
    case opcodes.read: {
      const data = Buffer.allocUnsafe(length)
      return data.subarray(0, readSync(image, data, 0, length, position))
    }
    case opcodes.write:
      return struct(8, { 0: writeSync(image, body, writeHeaderBytes, length, position) })
    case opcodes.fsync:
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, Number(readFileSync(delayPath, 'utf8')))
      return struct(0)
    case opcodes.release:
      return struct(0)
    default:
      return null
  }
}

// The descriptor cannot be read until it is mounted, which the parent announces by closing the input.
writeSync(1, 'started\n')
readFileSync(0)
const request = Buffer.alloc(2 * writeBytesMax)
while (readSync(fuse, request) > 0) {
  const opcode = request.readUInt32LE(4)
  if (opcode === opcodes.forget || opcode === opcodes.interrupt) continue
  const body = execute(opcode, request.subarray(requestHeaderBytes))
  const header = struct(16, { 0: 16 + (body?.length ?? 0), 4: body === null ? -constants.errno.ENOSYS : 0 })
  // A response repeats the id of its request.
  request.copy(header, 8, 8, 16)
  writevSync(fuse, body === null ? [header] : [header, body])
}
