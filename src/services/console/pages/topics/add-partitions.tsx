/** Raises the number of a topic's partitions. */
import { useState } from 'preact/hooks'
import { call } from '../../api/call.ts'
import { reloadQueries } from '../../api/use-query.ts'
import { plural } from '../../text/format.ts'
import { DialogButton, FormDialog } from '../../ui/dialog.tsx'
import { NumberField } from '../../ui/fields.tsx'
import { Notice } from '../../ui/states.tsx'
import { showToast } from '../../ui/toast.tsx'

interface AddPartitionsProps {
  readonly topic: string
  readonly count: number
}

export function AddPartitions(props: AddPartitionsProps) {
  return (
    <div class="toolbar">
      <DialogButton label="Add partitions" route="PATCH /api/topics/:topic" icon="plus">
        {(close) => <PartitionsDialog {...props} onClose={close} />}
      </DialogButton>
    </div>
  )
}

function PartitionsDialog({ topic, count, onClose }: AddPartitionsProps & { onClose: () => void }) {
  const [total, setTotal] = useState(String(count + 1))
  const add = async (): Promise<void> => {
    const partitions = Number(total)
    await call('PATCH /api/topics/:topic', { params: { topic }, body: { partitions } })
    showToast(`Topic ${topic} has ${plural(partitions, 'partition')}.`)
    reloadQueries()
  }
  return (
    <FormDialog title="Add partitions" submit="Add" onSubmit={add} onClose={onClose}>
      <NumberField
        label="New total"
        hint={`The topic has ${plural(count, 'partition')}.`}
        min={count + 1}
        required
        autofocus
        value={total}
        onChange={setTotal}
      />
      <Notice tone="warning">
        Partitions cannot be removed. New records of a key may go to a different partition than its earlier
        ones, which breaks their order and their compaction. Every table on this topic stops until its code
        passes <code>partitionOf</code>.
      </Notice>
    </FormDialog>
  )
}
