// @slow

import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { buildSync } from 'esbuild'
import t from 'tap'
import * as original from '../../../client/client.ts'
import { built } from '../../support/build.ts'
import { newDirectory } from '../../support/directory.ts'

const outfile = join(newDirectory(t), 'copy.mjs')
const entryPoints = [built('bundle/client/client.js')]
buildSync({
  entryPoints,
  outfile,
  bundle: true,
  minify: true,
  platform: 'node',
  format: 'esm',
  logLevel: 'error',
})
const minified = (await import(pathToFileURL(outfile).href)) as typeof original

const classOf = (copy: object, name: string) => Reflect.get(copy, name) as typeof Error
const names = Object.keys(original).filter((name) => classOf(original, name).prototype instanceof Error)
const classesOf = (error: object, copy: object) =>
  names.filter((name) => error instanceof classOf(copy, name))

t.test('every error has the same classes in a minified copy', async (t) => {
  t.ok(names.length > 20)
  for (const name of names) {
    const [own, foreign] = [original, minified].map((copy) => Object.create(classOf(copy, name).prototype))
    t.equal(foreign.constructor.name, name, `${name} is passed to keepNames`)
    t.strictSame(classesOf(foreign, original), classesOf(own, original))
    t.strictSame(classesOf(own, minified), classesOf(own, original))
  }
})

t.test("an application's subclasses are not confused by their minified names", async (t) => {
  const error = new (class A extends minified.InvalidArgument {})('wrong')
  t.ok(error instanceof original.InvalidArgument)
  t.notOk(error instanceof class A extends original.RejectRecord {})
})
