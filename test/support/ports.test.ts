import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:net'
import t from 'tap'
import { freePort, freePortsAt, reservePorts } from './ports.ts'

t.test('a port is reserved for another process until that is killed', async (t) => {
  const program = `
    import { freePort } from ${JSON.stringify(new URL('ports.ts', import.meta.url).href)}
    process.stdout.write(String(await freePort()))
    process.stdin.resume()
  `
  const child = spawn(process.execPath, ['--input-type=module', '--eval', program])
  t.teardown(() => child.kill('SIGKILL'))
  const port = Number(String(await once(child.stdout, 'data')))
  t.equal(await reservePorts([port]), false)
  child.stdin.end()
  await once(child, 'close')
  t.equal(await reservePorts([port, await freePort()]), false)
  t.equal(await reservePorts([port]), true, 'a failed reservation keeps none of its ports')
})

t.test('ports at offsets are given once, and a server can listen on them', async (t) => {
  const [one, other] = await Promise.all([freePortsAt([701, 702]), freePortsAt([702, 703])])
  t.not(one, other)
  const server = createServer().listen(one * 1000 + 702, '127.0.0.1')
  t.teardown(() => void server.close())
  await t.resolves(once(server, 'listening'))
})
