/** A session of `lograft acl` that gives the same results against lograft and Apache Kafka. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { createClient } from '../../../client/create-client.ts'
import { password } from '../../../handlers/security/secured.ts'
import { newDirectory } from '../../../support/directory.ts'
import { until } from '../../../support/until.ts'
import { whole } from '../../../support/whole.ts'
import { jsonLines, lograft, type Outcome } from '../executable.ts'

export type AclCommand = (line: string) => Promise<Outcome>

export const clientOf = (t: Test, bootstrap: string, username: string) =>
  createClient(t, bootstrap, { sasl: { mechanism: 'PLAIN', username, password } })

/** Runs `lograft acl` as the super user. */
export function aclCommandFor(t: Test, bootstrap: string): AclCommand {
  const file = join(newDirectory(t), 'client.properties')
  const login = `org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="${password}";`
  writeFileSync(file, `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=${login}\n`)
  return (line) => lograft(['acl', ...line.split(' '), '--bootstrap', bootstrap, '--command-config', file])
}

export async function assertAclSession(t: Test, bootstrap: string): Promise<void> {
  const acl = aclCommandFor(t, bootstrap)
  const admin = clientOf(t, bootstrap, 'admin').admin()
  const principal = 'User:cli'
  // Apache Kafka shows a change a moment after its response.
  const shown = (count: number) =>
    until('the change is shown', async () => (await admin.describeAcls({ principal })).length === count)
  const consumer = `--allow-principal ${principal} --consumer --topic cli. --group cli. --resource-pattern-type prefixed`
  t.match(await acl(`add ${consumer}`), {
    code: 0,
    stdout: /^added 3 ACLs\n.*\nGroup +cli\. +Prefixed +User:cli +\* +Read +Allow\n/,
  })
  await acl(`add --deny-principal ${principal} --deny-host ::1 --operation read --topic cli.secret`)
  await shown(4)
  const listed = jsonLines(
    await acl(`list --topic cli.secret --resource-pattern-type match --principal ${principal} --json`),
  )
  t.strictSame(
    listed.map(({ resourceName, host, operation }) => `${resourceName} ${host} ${operation}`),
    ['cli.secret 0:0:0:0:0:0:0:1 Read', 'cli. * Describe', 'cli. * Read'],
  )
  const checked = await acl(
    `check --principal ${principal} --host ::1 --consumer --topic cli.secret --group other`,
  )
  t.equal(checked.code, 1)
  t.match(
    checked.stdout.trimEnd().split('\n'),
    whole([
      `denied: Read on Topic 'cli.secret': the ACL "Deny User:cli from 0:0:0:0:0:0:0:1 to Read Topic 'cli.secret'" applies`,
      /^allowed: Describe on Topic 'cli.secret': the ACL "Allow User:cli from \* to \w+ Topic 'cli.' \(prefixed\)" applies$/,
      /^denied: Read on Group 'other': /,
    ]),
  )
  t.equal(jsonLines(await acl(`remove ${consumer} --json`)).length, 3)
  t.match(await acl('remove --topic cli.secret --force'), { code: 0, stdout: /^removed 1 ACL\n/ })
  await shown(0)
}
