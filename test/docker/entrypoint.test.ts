/** The defaults of docker/entrypoint.js, with a script in place of the broker. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'

t.test('127.0.0.1:9092 is advertised only for a single container', async (t) => {
  const root = t.testdir({
    'package.json': '{ "type": "module" }',
    docker: { 'entrypoint.js': readFileSync(new URL('../../docker/entrypoint.js', import.meta.url)) },
    build: {
      bundle: {
        cli: { 'lograft.js': "process.stdout.write(process.env.LOGRAFT_IMAGE_ADVERTISED_LISTENERS ?? '')" },
      },
    },
  })
  const advertised = (env: Record<string, string>, ...flags: string[]) =>
    execFileSync(process.execPath, [join(root, 'docker/entrypoint.js'), ...flags], { env, encoding: 'utf8' })
  t.equal(advertised({}), 'PLAINTEXT://127.0.0.1:9092')
  t.equal(advertised({ KAFKA_CONTROLLER_QUORUM_VOTERS: '1@localhost:9093' }), 'PLAINTEXT://127.0.0.1:9092')
  t.equal(advertised({}, '--brokers', '4'), 'PLAINTEXT://127.0.0.1:9092')
  t.equal(advertised({}, '--brokers=auto'), 'PLAINTEXT://127.0.0.1:9092')
  t.equal(advertised({}, '--brokers', '4', '--node-id', '2'), '')
  for (const prefix of ['LOGRAFT', 'KAFKA', 'KAFKA_CFG']) {
    t.equal(advertised({ [`${prefix}_CONTROLLER_QUORUM_VOTERS`]: '1@a:9093,2@b:9093,3@c:9093' }), '', prefix)
  }
})
