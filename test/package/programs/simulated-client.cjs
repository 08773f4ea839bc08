// A test for node:test and jest. It simulates service.mjs and service.cjs, which copy orders with lograft-client.
const assert = require('node:assert/strict')
const { simulate } = require('lograft/testing')
const { Client } = require('lograft-client')

const test = globalThis.test ?? require('node:test').test

for (const program of ['service.mjs', 'service.cjs']) {
  test(`${program} survives crashes, and its seeds repeat`, async () => {
    async function scenario({ cluster, start, sleep, stopFaults }) {
      await start('service', program)
      const producer = new Client({ bootstrap: cluster.bootstrap }).producer({ compression: 'zstd' })
      for (let n = 0; n < 5; n++) {
        await producer.send({ topic: 'orders', value: `${n}` })
        await sleep('1s')
      }
      await stopFaults()
      await cluster.settled({ groups: ['service'] })
      assert.equal(new Set((await cluster.records('copies')).map(({ value }) => String(value))).size, 5)
    }
    const options = { seed: 1, seeds: 3, topics: ['orders', 'copies'], faults: ['crash'] }
    assert.deepEqual(await simulate(options, scenario), await simulate(options, scenario))
  })
}
