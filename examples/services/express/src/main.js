import 'dotenv/config'
import express from 'express'
import { PORT } from './config.js'
import { pool } from './db.js'
import { consumer, producer } from './kafka.js'
import routes from './routes.js'

await Promise.all([producer.connect(), consumer.connect()])
await consumer.subscribe({ topic: 'orders', fromBeginning: true })
await consumer.run({
  eachMessage: async ({ message }) => {
    await pool.query("UPDATE orders SET status = 'shipped' WHERE id = $1", [String(message.value)])
  },
})
const server = express().use(routes).listen(PORT)

let isStopping = false
process.on('SIGTERM', async () => {
  // Under npm, the signal can arrive twice.
  if (isStopping) return
  isStopping = true
  server.close()
  await Promise.all([consumer.disconnect(), producer.disconnect()])
  await pool.end()
})
