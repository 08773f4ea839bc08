/** Raises the number of a topic's partitions. */

import { useState } from 'preact/hooks'
import { call } from '../../api/call.ts'
import { asApiError } from '../../api/request.ts'
import { reloadQueries } from '../../api/use-query.ts'
import { plural } from '../../text/format.ts'
import { DialogButton, FormDialog } from '../../ui/dialog.tsx'
import { Checkbox, NumberField } from '../../ui/fields.tsx'
import { Fresh } from '../../ui/fresh.tsx'
import { Notice } from '../../ui/states.tsx'
import { showToast } from '../../ui/toast.tsx'
import type { SeenTopic } from './seen-topic.ts'

export function AddPartitions(seen: SeenTopic) {
  const load = () => call('GET /api/topics/:topic', { params: { topic: seen.topic } })
  return (
    <div class="toolbar">
      <DialogButton label="Add partitions" route="PATCH /api/topics/:topic" icon="plus">
        {(close) => (
          <Fresh
            title="Add partitions"
            load={load}
            decisive={({ partitions }) => partitions.length}
            onClose={close}
          >
            {({ partitions }) => <PartitionsDialog {...seen} count={partitions.length} onClose={close} />}
          </Fresh>
        )}
      </DialogButton>
    </div>
  )
}

function PartitionsDialog({
  topic,
  topicId,
  count,
  onClose,
}: SeenTopic & { count: number; onClose: () => void }) {
  const [total, setTotal] = useState(String(count + 1))
  const [warning, setWarning] = useState<string | null>(null)
  const [force, setForce] = useState(false)
  const add = async (): Promise<'stay open' | undefined> => {
    const partitions = Number(total)
    try {
      await call('PATCH /api/topics/:topic', {
        params: { topic },
        query: { force, topicId },
        body: { partitions },
      })
    } catch (error) {
      const unconfirmed = asApiError(error).warning
      if (unconfirmed === undefined) throw error
      setWarning(unconfirmed)
      return 'stay open'
    }
    showToast(`Topic ${topic} has ${plural(partitions, 'partition')}.`)
    reloadQueries()
    return undefined
  }
  return (
    <FormDialog
      title="Add partitions"
      submit="Add"
      canSubmit={warning === null || force}
      onSubmit={add}
      onClose={onClose}
    >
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
        ones, which breaks their order.
      </Notice>
      {warning !== null && (
        <>
          <Notice tone="warning">Topic {warning}.</Notice>
          <Checkbox label="Add the partitions anyway" value={force} onChange={setForce} />
        </>
      )}
    </FormDialog>
  )
}
