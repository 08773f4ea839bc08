/** SCRAM users and their passwords. */

import { useState } from 'preact/hooks'
import { call, type ResponseFrom, useRoute } from '../../api/call.ts'
import { reloadQueries } from '../../api/use-query.ts'
import { DeleteButton } from '../../ui/delete-button.tsx'
import { DialogButton, FormDialog } from '../../ui/dialog.tsx'
import { PasswordField, SelectField, TextField } from '../../ui/fields.tsx'
import { Empty } from '../../ui/states.tsx'
import type { Column } from '../../ui/table.tsx'
import { Text } from '../../ui/text.tsx'
import { showToast } from '../../ui/toast.tsx'
import { LockOut } from './lock-out.tsx'
import { currentListQuery, ManagedList } from './managed-list.tsx'

type User = ResponseFrom<'GET /api/users'>['items'][number]
type Mechanism = User['credentials'][number]['mechanism']

const columns: readonly Column<User>[] = [
  {
    title: 'User',
    layout: 'wrap',
    cell: ({ user }) => (
      <b>
        <Text value={user} />
      </b>
    ),
  },
  {
    title: 'Mechanisms',
    isOptional: true,
    cell: ({ credentials }) => credentials.map(({ mechanism }) => mechanism).join(', '),
  },
  { title: 'Actions', cell: ({ user }) => <Actions user={user} /> },
]

export function UsersTab() {
  const list = useRoute('GET /api/users', { query: currentListQuery() }, { keepsValue: true })
  return (
    <ManagedList
      label="Users"
      list={list}
      columns={columns}
      addButton={
        <DialogButton label="Create user" route="POST /api/users" icon="plus" class="primary">
          {(close) => <CreateUser onClose={close} />}
        </DialogButton>
      }
      empty={
        <Empty title="No SCRAM users yet">Users of PLAIN, tokens and certificates are not listed.</Empty>
      }
    />
  )
}

function Actions({ user }: { user: string }) {
  const isOwn = ({ principal }: { principal: string }): boolean => principal === `User:${user}`
  const remove = async (): Promise<void> => {
    await call('DELETE /api/users/:user', { params: { user } })
    showToast(`Deleted user ${user}.`)
    reloadQueries()
  }
  return (
    <div class="row-actions">
      <DialogButton
        label="Password"
        route="PUT /api/users/:user"
        description={`Change the password of ${user}`}
        class="small"
      >
        {(close) => <ChangePassword user={user} onClose={close} />}
      </DialogButton>
      <DeleteButton
        kind="user"
        route="DELETE /api/users/:user"
        rowName={user}
        load={() => call('GET /api/session', {})}
        decisive={isOwn}
        typedName={(session) => (isOwn(session) ? user : undefined)}
        onDelete={remove}
      >
        {(session) => (
          <>
            <b>
              <Text value={user} />
            </b>{' '}
            can then no longer sign in with SCRAM. Its ACLs and quotas stay, and apply to a new user of that
            name.
            {isOwn(session) && <LockOut>You are signed in as this user.</LockOut>}
          </>
        )}
      </DeleteButton>
    </div>
  )
}

function CreateUser({ onClose }: { onClose: () => void }) {
  const [name, setName] = useState('')
  const [password, setPassword] = useState('')
  const [mechanism, setMechanism] = useState<Mechanism | 'both'>('both')
  const create = async (): Promise<void> => {
    const body = { user: name.trim(), password, ...(mechanism !== 'both' && { mechanisms: [mechanism] }) }
    await call('POST /api/users', { body })
    showToast(`Created user ${body.user}.`)
    reloadQueries()
  }
  return (
    <FormDialog title="Create a user" submit="Create" onSubmit={create} onClose={onClose}>
      <TextField label="Name" required autofocus value={name} onChange={setName} />
      <PasswordField label="Password" value={password} onChange={setPassword} />
      <SelectField<Mechanism | 'both'>
        label="Mechanism"
        hint="A listener accepts those in its sasl.enabled.mechanisms."
        choices={[
          ['both', 'SCRAM-SHA-256 and SCRAM-SHA-512'],
          ['SCRAM-SHA-256', 'SCRAM-SHA-256'],
          ['SCRAM-SHA-512', 'SCRAM-SHA-512'],
        ]}
        value={mechanism}
        onChange={setMechanism}
      />
    </FormDialog>
  )
}

function ChangePassword({ user, onClose }: { user: string; onClose: () => void }) {
  const [password, setPassword] = useState('')
  const save = async (): Promise<void> => {
    await call('PUT /api/users/:user', { params: { user }, body: { password } })
    showToast(`Changed the password of ${user}.`)
    reloadQueries()
  }
  return (
    <FormDialog title="Change the password" submit="Save" onSubmit={save} onClose={onClose}>
      <p>
        New connections of{' '}
        <b>
          <Text value={user} />
        </b>{' '}
        need the new password, and its console sessions end.
      </p>
      <PasswordField label="New password" autofocus value={password} onChange={setPassword} />
    </FormDialog>
  )
}
