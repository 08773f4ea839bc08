// @needs linux
// @slow runs three brokers in a network namespace
// @isolated runs again in namespaces
/** The three brokers of deployment.md, with the commands as they are printed. */
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { newDirectory } from '../support/directory.ts'
import { addressOf, enterOwnNetwork } from '../support/own-network.ts'
import { lograftCommand, quote, runPage } from './page-shell.ts'

const skip = await enterOwnNetwork()
const timeout = 300_000
t.setTimeout(timeout)

t.test('the cluster forms over TLS, and admits no broker without its key', { skip, timeout }, async (t) => {
  const hosts = join(newDirectory(t), 'hosts')
  writeFileSync(hosts, [1, 2, 3, 4, 5, 6].map((n) => `${addressOf(n)} broker${n}\n`).join(''))
  execFileSync('mount', ['--bind', hosts, '/etc/hosts'])

  const page = readFileSync(new URL('../../docs/deployment.md', import.meta.url), 'utf8')
  const recipe = /^## Three brokers\n.*?^```sh\n(.*?)^```/ms.exec(page)?.[1] ?? ''
  // Each machine has a /var/lib of its own, and all share the current directory, as if the files had been copied.
  const onEachMachine = (command: string): string =>
    [1, 2, 3]
      .map((n) => {
        const own = command.replace('--node-id 1 --host broker1', `--node-id ${n} --host broker${n}`)
        const script = `mount -t tmpfs tmpfs /var/lib && exec ${own}`
        return `VOTERS=$VOTERS unshare --mount bash -c ${quote(script)} 2> broker${n}.log &\n`
      })
      .join('')
  const untilReady = `for n in 1 2 3; do
    curl -fs --noproxy '*' --retry 120 --retry-delay 1 --retry-all-errors http://broker$n:8081/health/ready
  done`
  const commands = recipe.replace(
    /^lograft start (?:.*\\\n)*.*/m,
    (start) => onEachMachine(start) + untilReady,
  )
  // The stranger's certificate has the right subject, but a key of its own.
  const checks = `
~~~sh
lograft start --node-id 4 --host broker4 --join broker1:9093 --no-http --set lograft.peer.allow.anonymous=true \\
  --data-dir plain 2> plain.log &
mkdir stranger
(cd stranger; ${/^\(umask.*?^END$/ms.exec(recipe)?.[0]}
  openssl x509 -in ../peer.pem -out trusted.pem
  exec lograft start --node-id 5 --host broker5 --join broker1:9093 --no-http --config peer.properties \\
    --set listener.name.controller.ssl.truststore.location=trusted.pem --data-dir data 2> ../stranger.log) &
lograft start --node-id 6 --host broker6 --join broker1:9093 --no-http --config peer.properties --data-dir added 2> added.log &
~~~
~~~console
$ grep -c cluster.admission.waits plain.log stranger.log | grep -vc ':0$'
2
$ grep peer.refused broker1.log
...peer.refused...
$ grep -h security.open broker[123].log | grep -o '"msg":"the [a-z]* [A-Za-z]*' | uniq
"msg":"the listener PLAINTEXT
$ stat -c %a peer.pem
600
$ lograft cluster status --bootstrap broker1:9092 | grep -o 'broker[0-9]:9092' | sort | paste -sd ' '
broker1:9092 broker2:9092 broker3:9092 broker6:9092
~~~
`
  t.equal(await runPage(t, `~~~sh\n${commands}~~~\n${checks}`, { lograft: lograftCommand }, 120_000), 5)
})
