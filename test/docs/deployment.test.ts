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

t.test('the cluster forms, and admits no broker without its secret', { skip, timeout }, async (t) => {
  const hosts = join(newDirectory(t), 'hosts')
  writeFileSync(hosts, [1, 2, 3, 4].map((n) => `${addressOf(n)} broker${n}\n`).join(''))
  execFileSync('mount', ['--bind', hosts, '/etc/hosts'])

  const page = readFileSync(new URL('../../../docs/deployment.md', import.meta.url), 'utf8')
  const recipe = /^## Three brokers\n.*?^```sh\n(.*?)^```/ms.exec(page)?.[1] ?? ''
  // Each machine has a /var/lib of its own, and all share the current directory, as if the secret had been copied.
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
  const checks = `
~~~sh
lograft start --node-id 4 --host broker4 --join broker1:9093 --no-http --set lograft.peer.allow.anonymous=true 2> broker4.log &
~~~
~~~console
$ grep cluster.admission.waits broker4.log
...secret...
$ grep -h security.open broker[123].log | grep -c 'port for other brokers' || true
0
$ stat -c %a peer-secret
600
$ lograft cluster status --bootstrap broker1:9092 | grep -c 'broker[0-9]:9092'
3
~~~
`
  t.equal(await runPage(t, `~~~sh\n${commands}~~~\n${checks}`, { lograft: lograftCommand }, 60_000), 4)
})
