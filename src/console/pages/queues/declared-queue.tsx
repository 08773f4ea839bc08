/** The console's views for job queues: a queue's options, and the dialogs that create and delete a queue. */

import { useState } from 'preact/hooks'
import { parseDuration } from '../../../base/units.ts'
import { linkTo, navigate } from '../../address.ts'
import { call, orUnknown, type ResponseFrom, useRoute } from '../../api/call.ts'
import { defaultPollMs } from '../../api/use-query.ts'
import { formatCount, formatDuration, formatSize, plural } from '../../text/format.ts'
import { DialogButton, FormDialog } from '../../ui/dialog.tsx'
import { Checkbox, NumberField, TextField } from '../../ui/fields.tsx'
import { Fresh } from '../../ui/fresh.tsx'
import { Page } from '../../ui/page.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import { NameLink, Text } from '../../ui/text.tsx'
import { showToast } from '../../ui/toast.tsx'

const queueRoute = 'GET /api/queues/:queue'
type Description = ResponseFrom<typeof queueRoute>

export function CreateQueueButton() {
  return (
    <DialogButton label="Create queue" route="POST /api/queues" icon="plus" class="primary">
      {(close) => <CreateQueue onClose={close} />}
    </DialogButton>
  )
}

function CreateQueue({ onClose }: { onClose: () => void }) {
  const [name, setName] = useState('')
  const [attempts, setAttempts] = useState('')
  const [backoff, setBackoff] = useState('')
  const [partitions, setPartitions] = useState('')
  const [replicas, setReplicas] = useState('')
  const create = async (): Promise<void> => {
    const backoffMs = backoff.trim() === '' ? undefined : parseDuration(backoff.trim())
    if (backoffMs === null) throw new Error('The backoff must be a duration such as 30s.')
    const body = {
      name: name.trim(),
      ...(attempts === '' ? {} : { attempts: Number(attempts) }),
      ...(backoffMs === undefined ? {} : { backoffMs }),
      ...(partitions === '' ? {} : { partitions: Number(partitions) }),
      ...(replicas === '' ? {} : { replicationFactor: Number(replicas) }),
    }
    await call('POST /api/queues', { query: { onlyNew: true }, body })
    showToast(`Created queue ${body.name}.`)
    navigate(linkTo('queues', body.name))
  }
  return (
    <FormDialog title="Create a queue" submit="Create" onSubmit={create} onClose={onClose}>
      <TextField
        label="Name"
        hint="Its topic and its share group get this name."
        required
        autofocus
        value={name}
        onChange={setName}
      />
      <div class="fields">
        <NumberField label="Attempts" min={1} placeholder="5" value={attempts} onChange={setAttempts} />
        <TextField label="Backoff" placeholder="5s" value={backoff} onChange={setBackoff} />
      </div>
      <div class="fields">
        <NumberField
          label="Partitions"
          min={1}
          placeholder="Broker default"
          value={partitions}
          onChange={setPartitions}
        />
        <NumberField
          label="Replication factor"
          min={1}
          placeholder="Broker default"
          value={replicas}
          onChange={setReplicas}
        />
      </div>
    </FormDialog>
  )
}

export function DeleteQueueButton({ name }: { name: string }) {
  const load = async () => ({ jobs: (await orUnknown(call(queueRoute, { params: { queue: name } })))?.jobs })
  return (
    <DialogButton label="Delete queue" route="DELETE /api/queues/:queue" icon="trash" class="destructive">
      {(close) => (
        <Fresh title="Delete queue" load={load} decisive={({ jobs }) => areDone(jobs)} onClose={close}>
          {({ jobs }) => <DeleteQueue name={name} jobs={jobs} onClose={close} />}
        </Fresh>
      )}
    </DialogButton>
  )
}

type Jobs = NonNullable<Description['jobs']>

const unfinishedOf = ({ ready, delayed, active }: Jobs): number => ready + delayed + active
const areDone = (jobs: Jobs | undefined): boolean =>
  jobs !== undefined && unfinishedOf(jobs) + jobs.failed + jobs.incomplete.length === 0

/** The deletion dialog. The user must type the queue's name unless every job is known to be finished. */
function DeleteQueue({ name, jobs, onClose }: { name: string; jobs: Jobs | undefined; onClose: () => void }) {
  const [keepDeadLetters, setKeepDeadLetters] = useState(false)
  const [typed, setTyped] = useState('')
  const isDone = areDone(jobs)
  const remove = async (): Promise<void> => {
    const { keptDeadLetterTopic: kept } = await call('DELETE /api/queues/:queue', {
      params: { queue: name },
      query: { keepDeadLetters },
    })
    showToast(`Deleted queue ${name}.${kept === null ? '' : ` Its dead letters remain in ${kept}.`}`)
    navigate(linkTo('queues'))
  }
  return (
    <FormDialog
      title="Delete this queue?"
      submit="Delete"
      isDestructive
      canSubmit={isDone || typed.trim() === name}
      onSubmit={remove}
      onClose={onClose}
    >
      <p>
        This deletes{' '}
        <b>
          <Text value={name} />
        </b>{' '}
        with all its jobs, its group and its options. It cannot be undone, and works only while the queue has
        no workers.
      </p>
      {jobs !== undefined && (
        <p>
          It has {jobs.incomplete.length > 0 && 'at least '}
          {plural(unfinishedOf(jobs), 'unfinished job')} and {plural(jobs.failed, 'dead letter')}.
        </p>
      )}
      <Checkbox label="Keep the dead letters" value={keepDeadLetters} onChange={setKeepDeadLetters} />
      {!isDone && <TextField label="Type its name to confirm" autofocus value={typed} onChange={setTyped} />}
    </FormDialog>
  )
}

/** Shows a queue's options, or nothing if the user may not read its configs. */
export function QueueOptions({ name }: { name: string }) {
  const { value } = useRoute(queueRoute, { params: { queue: name } })
  return value && <OptionsLine queue={value} />
}

function OptionsLine({ queue }: { queue: Description }) {
  const { name, attempts, backoffMs, partitions, bytesMax, deadLetterTopic } = queue
  return (
    <p class="muted">
      {plural(attempts, 'attempt')},{' '}
      {backoffMs === 0 ? 'no backoff' : `backoff from ${formatDuration(backoffMs)}`}. Jobs are in topic{' '}
      <NameLink section="topics" name={name} />, with {plural(partitions, 'partition')}
      {bytesMax !== null && ` of up to ${formatSize(bytesMax)}`}.{' '}
      {deadLetterTopic === null ? (
        'Failed jobs are discarded.'
      ) : (
        <>
          Dead letters are in <NameLink section="topics" name={deadLetterTopic} />.
        </>
      )}
    </p>
  )
}

export function QueueWithoutGroup({ name }: { name: string }) {
  const queue = useRoute(queueRoute, { params: { queue: name } }, { pollMs: defaultPollMs })
  return (
    <Page title={name} parent="Queues" actions={queue.value && <DeleteQueueButton name={name} />}>
      <Loaded query={queue}>
        {(loaded) => (
          <>
            <Notice tone="warning">
              This queue has no group. The next worker runs all its jobs, also those that were finished.
            </Notice>
            <OptionsLine queue={loaded} />
          </>
        )}
      </Loaded>
    </Page>
  )
}

const namedMax = 20

/** Shows the queues that have no share group. The main table lists share groups, so it omits these queues. */
export function QueuesWithoutGroup({ search }: { search: string }) {
  const { value } = useRoute('GET /api/queues', { query: { search, limit: 1000 } })
  const names = value?.items.filter(({ hasGroup }) => hasGroup === false).map(({ name }) => name) ?? []
  if (names.length === 0) return null
  return (
    <Notice tone="warning">
      These queues have no group, so the next worker runs all their jobs:{' '}
      {names.slice(0, namedMax).map((name, i) => (
        <span key={name}>
          {i > 0 && ', '}
          <NameLink section="queues" name={name} />
        </span>
      ))}
      {names.length > namedMax && ` and ${formatCount(names.length - namedMax)} more`}
    </Notice>
  )
}
