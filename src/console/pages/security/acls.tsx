/** Access control lists. */

import { useState } from 'preact/hooks'
import { call, type ResponseFrom, useRoute } from '../../api/call.ts'
import { reloadQueries } from '../../api/use-query.ts'
import { plural } from '../../text/format.ts'
import { DeleteButton } from '../../ui/delete-button.tsx'
import { DialogButton, FormDialog } from '../../ui/dialog.tsx'
import { Checkbox, SelectField, TextField } from '../../ui/fields.tsx'
import { Badge, Empty } from '../../ui/states.tsx'
import type { Column } from '../../ui/table.tsx'
import { Text } from '../../ui/text.tsx'
import { showToast } from '../../ui/toast.tsx'
import { LockOut } from './lock-out.tsx'
import { currentListQuery, ManagedList } from './managed-list.tsx'

type Acl = ResponseFrom<'GET /api/acls'>['items'][number]

const resourceNouns: Readonly<Record<Acl['resourceType'], string>> = {
  Topic: 'topic',
  Group: 'group',
  Cluster: 'cluster',
  TransactionalId: 'transactional id',
  DelegationToken: 'delegation token',
  User: 'user',
}

/** What an ACL allows or denies, in words: "Read on topic 'orders' from 10.0.0.1". */
const ruleOf = (acl: Acl): string =>
  `${acl.operation} on ${resourceOf(acl)}${acl.host === '*' ? '' : ` from ${acl.host}`}`

function resourceOf({ resourceType, resourceName, patternType }: Acl): string {
  const noun = resourceNouns[resourceType]
  if (patternType === 'Prefixed') return `${noun}s that start with '${resourceName}'`
  if (resourceType === 'Cluster') return 'the cluster'
  return resourceName === '*' ? `all ${noun}s` : `${noun} '${resourceName}'`
}

const columns: readonly Column<Acl>[] = [
  {
    title: 'Principal',
    cell: ({ principal }) => (
      <b class="row-name">
        <Text value={principal} />
      </b>
    ),
  },
  {
    title: 'Rule',
    layout: 'wrap',
    cell: (acl) => (
      <span class="badges">
        <Badge tone={acl.permissionType === 'Allow' ? 'good' : 'bad'}>{acl.permissionType}</Badge>
        <Text value={ruleOf(acl)} lengthMax={1000} />
      </span>
    ),
  },
  { title: 'Action', cell: (acl) => <DeleteAcl acl={acl} /> },
]

export function AclsTab() {
  const list = useRoute('GET /api/acls', { query: currentListQuery() }, { keepsValue: true })
  if (list.error?.status === 409) {
    return (
      <div class="card">
        <Empty title="This cluster has no authorizer" icon="security">
          <p>
            Every client may do everything. To use ACLs, set <code>authorizer.class.name</code> on all
            brokers.
          </p>
        </Empty>
      </div>
    )
  }
  return (
    <ManagedList
      label="ACLs"
      list={list}
      columns={columns}
      addButton={
        <DialogButton label="Add ACLs" route="POST /api/acls" icon="plus" class="primary">
          {(close) => <AddAcls onClose={close} />}
        </DialogButton>
      }
      empty={<Empty title="No ACLs yet">Super users need none.</Empty>}
    />
  )
}

function DeleteAcl({ acl }: { acl: Acl }) {
  const text = `${acl.permissionType} ${acl.principal} ${ruleOf(acl)}`
  const remove = async (): Promise<void> => {
    await call('DELETE /api/acls', { query: acl })
    showToast('Deleted the ACL.')
    reloadQueries()
  }
  const admits = ({ principal }: { principal: string }): boolean =>
    acl.permissionType === 'Allow' &&
    acl.resourceType === 'Cluster' &&
    ['Alter', 'All'].includes(acl.operation) &&
    [principal, 'User:*'].includes(acl.principal)
  return (
    <DeleteButton
      kind="ACL"
      route="DELETE /api/acls"
      rowName={text}
      load={() => call('GET /api/session', {})}
      decisive={admits}
      typedName={(session) => (admits(session) ? acl.principal : undefined)}
      onDelete={remove}
    >
      {(session) => (
        <>
          <b>
            <Text value={text} lengthMax={1000} />
          </b>
          . The change also applies to open connections.
          {admits(session) && (
            <LockOut>{`As ${acl.principal}, you may change ACLs because of this one.`}</LockOut>
          )}
        </>
      )}
    </DeleteButton>
  )
}

type OfferedType = 'Topic' | 'Group' | 'Cluster' | 'TransactionalId'

const offeredOperations: Readonly<Record<OfferedType, readonly Acl['operation'][]>> = {
  Topic: ['Read', 'Write', 'Create', 'Delete', 'Alter', 'Describe', 'DescribeConfigs', 'AlterConfigs', 'All'],
  Group: ['Read', 'Delete', 'Describe', 'DescribeConfigs', 'AlterConfigs', 'All'],
  Cluster: [
    'Create',
    'Alter',
    'Describe',
    'ClusterAction',
    'DescribeConfigs',
    'AlterConfigs',
    'IdempotentWrite',
    'All',
  ],
  TransactionalId: ['Write', 'Describe', 'All'],
}

function AddAcls({ onClose }: { onClose: () => void }) {
  const [principal, setPrincipal] = useState('')
  const [permissionType, setPermissionType] = useState<Acl['permissionType']>('Allow')
  const [resourceType, setResourceType] = useState<OfferedType>('Topic')
  const [patternType, setPatternType] = useState<Acl['patternType']>('Literal')
  const [name, setName] = useState('')
  const [host, setHost] = useState('')
  const [checked, setChecked] = useState<Partial<Record<Acl['operation'], boolean>>>({})
  const operations = offeredOperations[resourceType].filter((operation) => checked[operation])
  const isCluster = resourceType === 'Cluster'
  const add = async (): Promise<void> => {
    const body = operations.map(
      (operation): Acl => ({
        principal: principal.trim(),
        permissionType,
        operation,
        resourceType,
        resourceName: isCluster ? 'kafka-cluster' : name.trim(),
        patternType: isCluster ? 'Literal' : patternType,
        host: host.trim() || '*',
      }),
    )
    await call('POST /api/acls', { body })
    showToast(`Added ${plural(body.length, 'ACL')}.`)
    reloadQueries()
  }
  return (
    <FormDialog
      title="Add ACLs"
      submit="Add"
      canSubmit={operations.length > 0}
      onSubmit={add}
      onClose={onClose}
    >
      <TextField
        label="Principal"
        hint="Such as User:alice, or User:* for everyone."
        required
        autofocus
        value={principal}
        onChange={setPrincipal}
      />
      <div class="fields">
        <SelectField<Acl['permissionType']>
          label="Permission"
          choices={[
            ['Allow', 'Allow'],
            ['Deny', 'Deny'],
          ]}
          value={permissionType}
          onChange={setPermissionType}
        />
        <SelectField<OfferedType>
          label="Resource"
          choices={[
            ['Topic', 'Topic'],
            ['Group', 'Group'],
            ['Cluster', 'Cluster'],
            ['TransactionalId', 'Transactional id'],
          ]}
          value={resourceType}
          onChange={setResourceType}
        />
      </div>
      {!isCluster && (
        <div class="fields">
          <SelectField<Acl['patternType']>
            label="Pattern"
            choices={[
              ['Literal', 'Exact name'],
              ['Prefixed', 'Prefix'],
            ]}
            value={patternType}
            onChange={setPatternType}
          />
          <TextField
            label="Name"
            placeholder={patternType === 'Literal' ? 'A name, or * for all' : 'Without *'}
            required
            value={name}
            onChange={setName}
          />
        </div>
      )}
      <fieldset class="checkboxes">
        <legend>Operations</legend>
        {offeredOperations[resourceType].map((operation) => (
          <Checkbox
            key={operation}
            label={operation}
            value={checked[operation] === true}
            onChange={(value) => setChecked({ ...checked, [operation]: value })}
          />
        ))}
      </fieldset>
      <TextField label="Host" placeholder="Any IP address" value={host} onChange={setHost} />
    </FormDialog>
  )
}
