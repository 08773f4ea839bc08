// @slow
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { Agent, get } from 'node:http'
import { Duplex } from 'node:stream'
import { promisify } from 'node:util'
import t from 'tap'
import { replayed } from './failures.ts'

t.test("a mock agent gets the requests that no server takes, also those to an instance's name", async (t) => {
  const createConnection = () =>
    new Duplex({
      read() {},
      write() {
        this.push('HTTP/1.1 204 No Content\r\n\r\n')
      },
    })
  const status = await replayed(async ({ start }) => {
    await start('billing', () => {})
    const agent = Object.assign(new Agent(), { createConnection })
    const [response] = await once(get('http://billing', { agent }), 'response')
    return response.statusCode
  })
  t.equal(status, 204)
})

t.test("undici's mocks get the requests that no server takes", async (t) => {
  class MockPool {
    dispatch(): never {
      throw new Error('mocked')
    }
  }
  const cause = await replayed(async ({ start }) => {
    await start('billing', () => {})
    const dispatcher = new MockPool() as never
    return await fetch('http://billing', { dispatcher }).catch((error: Error) => String(error.cause))
  })
  t.equal(cause, 'Error: mocked')
})

t.test(
  'a mock of fetch that was installed before lograft/testing gets its arguments unchanged',
  async (t) => {
    const program = `
    globalThis.fetch = async (url, init) => /* msw's source mentions Undici, too. */ Object.keys(init).join()
    const { replayed } = await import(${JSON.stringify(new URL('failures.ts', import.meta.url))})
    console.log(await replayed(() => fetch('https://pay.example', { method: 'POST' })))`
    const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program])
    t.equal(stdout, 'method\n')
  },
)

t.test('the registry bypasses a stub of fetch that was installed before lograft/testing', async (t) => {
  const testing = new URL('../../../src/testkit/simulate/testing.ts', import.meta.url)
  const program = `
    globalThis.fetch = async () => new Response('stub')
    const { simulate } = await import(${JSON.stringify(testing)})
    const print = async (url, init) => console.log((await (await fetch(url, init)).text()).trim())
    await simulate({ nodes: 1, faults: [] }, async ({ cluster }) => {
      const headers = { 'content-type': 'application/json' }
      const body = JSON.stringify({ schema: '"int"' })
      await print(cluster.brokers[0].http + '/subjects/orders/versions', { method: 'POST', headers, body })
      await print('http://localhost:8081/subjects')
      await print('https://pay.example')
    })`
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program])
  t.match(stdout, /^\{.*"id":1\b.*\n\["orders"\]\nstub\n$/)
})
