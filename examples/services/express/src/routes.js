import { json, Router } from 'express'
import { pool } from './db.js'
import { producer } from './kafka.js'

export default Router()
  .use(json())
  .put('/orders/:id', async ({ params: { id } }, response) => {
    await pool.query('INSERT INTO orders (id) VALUES ($1) ON CONFLICT DO NOTHING', [id])
    await producer.send({ topic: 'orders', messages: [{ key: id, value: id }] })
    response.sendStatus(202)
  })
  .get('/shipped', async (_, response) => {
    const { rows } = await pool.query("SELECT id FROM orders WHERE status = 'shipped' ORDER BY id")
    response.json(rows.map(({ id }) => id))
  })
  .use((_error, _request, response, _next) => response.sendStatus(503))
