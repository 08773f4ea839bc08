// Web frameworks, HTTP clients and id generators under `simulate`.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { gzipSync } from 'node:zlib'
import { Controller, Module, Post } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import axios from 'axios'
import express from 'express'
import fastify from 'fastify'
import { simulate } from 'lograft/testing'
import { customAlphabet, nanoid } from 'nanoid'
import supertest from 'supertest'
import { ulid } from 'ulid'
import { v4, v7 } from 'uuid'

const quiet = { nodes: 1, faults: [], http: false }

class Orders {
  create() {
    return { id: 7 }
  }
}
class App {}
Post()(Orders.prototype, 'create', Object.getOwnPropertyDescriptor(Orders.prototype, 'create'))
Controller('orders')(Orders)
Module({ controllers: [Orders] })(App)

/** Each resolves with a function that closes its server. */
const services = {
  async express() {
    const server = express()
      .use(express.json())
      .post('/orders', ({ body }, response) =>
        response
          .type('json')
          .set('content-encoding', 'gzip')
          .send(gzipSync(JSON.stringify(body))),
      )
      .listen(3000)
    await once(server, 'listening')
    return () => once(server.close(), 'close')
  },
  async fastify() {
    const app = fastify().post('/orders', async ({ body }) => body)
    await app.listen({ port: 3000 })
    return () => app.close()
  },
  async NestJS() {
    const app = await NestFactory.create(App, { logger: false })
    await app.listen(3000, '0.0.0.0')
    return () => app.close()
  },
}

const url = 'http://api:3000'
const json = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"id":7}' }
const clients = [
  async () => (await fetch(`${url}/orders`, json)).json(),
  async () => (await axios.post(`${url}/orders`, { id: 7 }, { timeout: 1000, proxy: false })).data,
  async () => (await supertest(url).post('/orders').send({ id: 7 })).body,
]
const responses = () =>
  Promise.all(
    clients.map((post) =>
      post().then(
        ({ id }) => id,
        (error) => error.code ?? error.cause?.code ?? error.message.split(':')[0],
      ),
    ),
  )

for (const [name, main] of Object.entries(services)) {
  test(`${name} serves under random faults, restarts, closes and replays`, async () => {
    const scenario = async ({ start, sleep, stopFaults }) => {
      const api = await start('api', main)
      const seen = []
      for (let n = 0; n < 10; n++) seen.push(await responses(), await sleep(500))
      await stopFaults()
      await api.restart()
      await sleep(100)
      assert.deepEqual(await responses(), [7, 7, 7])
      await api.call((close) => close())
      await sleep(100)
      assert.deepEqual(await responses(), ['ECONNREFUSED', 'ECONNREFUSED', 'ECONNREFUSED'])
      return seen
    }
    const options = { nodes: 1, http: false, seeds: 3 }
    assert.deepEqual(await simulate(options, scenario), await simulate(options, scenario))
  })
}

test('supertest starts a server of its own', () =>
  simulate(quiet, () =>
    supertest(express().get('/', (_, response) => response.send('ok')))
      .get('/')
      .expect(200, 'ok'),
  ))

test('ids replay after other seeds, and none of a seed appears outside', async () => {
  const custom = customAlphabet('0123456789abcdefghijklmnopqrstuvwxyz', 20)
  const draw = () => [nanoid(), custom(), nanoid(), custom(), v4(), v4({}), v7({}), ulid()]
  const run = async (seed, scenario = draw) => (await simulate({ ...quiet, seed }, scenario)).value
  const first = await run(1)
  v4({})
  const other = await run(2)
  const longer = await run(1, () => [...draw(), ...draw()])
  assert.deepEqual(await run(1), first)
  const all = [...other, ...longer, ...draw()]
  assert.equal(new Set(all).size, all.length)
})
