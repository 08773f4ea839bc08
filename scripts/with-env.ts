/** `with-env NAME=VALUE PROGRAM [ARGUMENT...]` runs a Node program with a variable, which cmd.exe has no syntax for. */
import { spawnSync } from 'node:child_process'

const [assignment = '', ...words] = process.argv.slice(2)
const [name = '', ...value] = assignment.split('=')
const env = { ...process.env, [name]: value.join('=') }
process.exitCode = spawnSync(process.execPath, words, { env, stdio: 'inherit' }).status ?? 1
