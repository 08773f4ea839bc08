import { chmodSync, mkdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { NodeDisk } from '../../src/io/node-disk.ts'
import { makePrivate } from '../../src/io/private-directory.ts'
import { newDirectory } from '../support/directory.ts'

const skip = process.platform === 'win32' && 'platform: Windows has no modes'

/** Returns the modes of the directory and of its entries afterwards. A name with a dot is a file. */
function modesAfter(t: Test, mode: number, names: readonly string[]): string[] {
  const path = newDirectory(t)
  for (const name of names) {
    if (name.includes('.')) writeFileSync(join(path, name), '')
    else mkdirSync(join(path, name))
    chmodSync(join(path, name), 0o775)
  }
  chmodSync(path, mode)
  makePrivate(new NodeDisk(), path, (name) => name.startsWith('own'))
  return ['', ...names].map((name) => (statSync(join(path, name)).mode & 0o7777).toString(8))
}

t.test('other users lose their access, and the group keeps its own', { skip }, async (t) => {
  t.strictSame(modesAfter(t, 0o777, ['own', 'own.json', 'notes.txt']), ['770', '770', '770', '775'])
})

t.test('in a directory that other programs use, only the own entries change', { skip }, async (t) => {
  t.strictSame(modesAfter(t, 0o755, ['own', 'www']), ['755', '770', '775'])
  t.strictSame(modesAfter(t, 0o1777, ['own']), ['1777', '770'])
})

t.test('a new file is private even in an open directory', { skip }, async (t) => {
  const path = join(newDirectory(t), 'file')
  new NodeDisk().open(path, 'create').close()
  t.equal(statSync(path).mode & 0o007, 0)
})
