// One scenario for all three services: each order that a service has accepted is shipped.
import assert from 'node:assert/strict'
import { createDatabase } from '../outbox/postgres.mjs'

const env = { DATABASE_URL: 'postgres://shop:secret@db:5432/shop', PORT: 8080, DOTENV_CONFIG_QUIET: true }
const ids = ['a', 'b', 'c', 'd', 'e', 'f']

export const options = { topics: ['orders'], http: false }

export async function scenario(entry, { start, sleep, stopFaults }) {
  await createDatabase()
  const shop = await start('shop', entry, { env })
  for (const id of ids) {
    const put = () => fetch(`http://shop:8080/orders/${id}`, { method: 'PUT' }).catch(() => null)
    while ((await put())?.status !== 202) await sleep('1s')
    if (id === 'c') await shop.restart()
    await sleep('1s')
  }
  await stopFaults()
  const shipped = async () => await (await fetch('http://shop:8080/shipped')).json()
  while ((await shipped()).length < ids.length) await sleep('1s')
  assert.deepEqual(await shipped(), ids)
  assert.notEqual((await shop.stop()).signal, 'SIGKILL', 'the service does not shut down')
}
