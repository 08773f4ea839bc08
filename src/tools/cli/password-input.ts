/** Reads a password from a file, from stdin or at a prompt. No error quotes it. */
import { createReadStream } from 'node:fs'
import { createInterface } from 'node:readline'
import { Writable } from 'node:stream'
import { messageOf } from '../../base/errors.ts'
import { secretProblem } from '../../io/secret-file.ts'
import { decodeText } from '../../io/text-encoding.ts'
import { UsageError } from './errors.ts'
import { printMessage, printPrompt } from './terminal.ts'

const passwordBytesMax = 4096

/** Blanks around the password are removed, as in all secret files. @throws UsageError */
export async function readNewPassword(file: string | undefined): Promise<string> {
  if (file !== undefined) return checked(await readAll(createReadStream(file), file), file)
  if (process.stdin.isTTY) return checked(await askHidden('New password: ', 'Repeat it: '), 'the password')
  return checked(await readAll(process.stdin, 'stdin'), 'stdin')
}

/** Reads the value of a setting at a prompt, or from stdin. @throws UsageError */
export async function readSecretSetting(name: string): Promise<string> {
  return checked(await (process.stdin.isTTY ? askHidden(`${name}: `) : readAll(process.stdin, 'stdin')), name)
}

function checked(text: string, source: string): string {
  const password = text.replace(/\r\n?/g, '\n').trim()
  const problem = password === '' ? 'is empty' : secretProblem(password)
  if (problem !== null) throw new UsageError(`no password was set: ${source} ${problem}`)
  return password
}

async function readAll(input: AsyncIterable<Buffer>, source: string): Promise<string> {
  let bytes = Buffer.alloc(0)
  try {
    for await (const chunk of input) {
      bytes = Buffer.concat([bytes, chunk])
      if (bytes.length > passwordBytesMax) throw new Error(`it has more than ${passwordBytesMax} bytes`)
    }
    return decodeText(bytes)
  } catch (error) {
    throw new UsageError(`the password cannot be read from ${source}: ${messageOf(error)}`)
  }
}

async function askHidden(first: string, repeat?: string): Promise<string> {
  // Discard the output, to which readline would echo the password.
  const output = new Writable({ write: (_chunk, _encoding, done) => done() })
  const prompt = createInterface({ input: process.stdin, output, terminal: true, historySize: 0 })
  const lines = prompt[Symbol.asyncIterator]()
  const ask = async (question: string): Promise<string> => {
    printPrompt(question)
    const line = await lines.next()
    printMessage('')
    if (line.done === true) throw new UsageError('no password was entered')
    return line.value
  }
  try {
    const password = await ask(first)
    if (repeat !== undefined && password !== (await ask(repeat)))
      throw new UsageError('the two passwords differ')
    return password
  } finally {
    prompt.close()
  }
}
