export function writeInvoices(client) {
  const consumer = client.consumer({
    topics: ['orders'],
    groupId: 'invoices',
    autoCommit: false,
  })
  return client.producer({ transactionalId: 'invoices-1' }).transform(consumer, invoice())
}

function invoice() {
  let count = 0
  return ({ records }, transaction) => {
    for (const order of records) {
      const number = ++count
      transaction.send({ topic: 'invoices', key: String(number), value: order.value })
    }
  }
}
