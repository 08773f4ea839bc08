// Bank accounts whose state is a log of events. Two instances of a service update them without locks.
// Run it with: node examples/event-sourcing.js
import { startCluster } from 'lograft'
import { Client } from 'lograft/client'

/** @typedef {{ type: 'deposited' | 'withdrawn', amount: number }} AccountEvent */

/** @type {(balance: number, event: AccountEvent) => number} */
const evolve = (balance, { type, amount }) => (type === 'deposited' ? balance + amount : balance - amount)

/** @type {(amount: number) => (balance: number) => AccountEvent[]} */
const withdraw = (amount) => (balance) => {
  if (balance < amount) throw new Error('insufficient funds')
  return [{ type: 'withdrawn', amount }]
}

// For a real cluster, drop `startCluster` and pass the addresses of your brokers as `bootstrap`.
const cluster = await startCluster()
const client = new Client({ bootstrap: cluster.bootstrap })
const open = () =>
  client.table('accounts', {
    initial: () => 0,
    evolve,
    snapshot: { name: 'balances', keepHistory: true, every: 3 },
  })

const [one, other] = [await open(), await open()]
await one.update('ada', () => [{ type: 'deposited', amount: 100 }])
const results = await Promise.allSettled(
  [one, other, other].map((table) => table.update('ada', withdraw(40))),
)
const outcomes = results.map(({ status }) => (status === 'fulfilled' ? 'accepted' : 'rejected'))
console.log(`three concurrent withdrawals of 40 from 100: ${outcomes.sort().join(', ')}`)
await one.close()
await other.close()

const [snapshot] = await client.snapshots.list('accounts', { name: 'balances' })
console.log(`a snapshot covers ${snapshot?.offset} events`)
console.log(`a new instance starts from it, with a balance of ${(await open()).get('ada')}`)

await client.close()
await cluster.stop()
