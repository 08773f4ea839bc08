/** Edits a retention policy. The changes become parameters of the address, which the tab previews. */

import type { ComponentChildren } from 'preact'
import { hasSnapshotPolicy, isLimitedSnapshotPolicy, isRetentionLimit } from '../../../base/cleanup-policy.ts'
import { linkWith, navigate } from '../../address.ts'
import { reloadQueries } from '../../api/use-query.ts'
import { sizeUnits, timeUnits } from '../../text/format.ts'
import { SelectField, TextField, useDraft } from '../../ui/fields.tsx'
import {
  amountPattern,
  cleanupPolicies,
  type Limit,
  limitOf,
  limitValue,
  type PolicyConfig,
  policyConfigs,
  policyLabels,
  type Units,
  unitTitles,
} from './policy.ts'

export type Policy = Readonly<Record<PolicyConfig, string>>

interface PolicyFormProps {
  readonly current: Policy
  readonly proposed: Policy
  /** The limits that are set on the topic itself. */
  readonly ownLimits: readonly string[]
  /** The preview of `proposed`, which is hidden while the form says something else. */
  readonly children: ComponentChildren
}

export function PolicyForm({ current, proposed, ownLimits, children }: PolicyFormProps) {
  const [draft, setDraft] = useDraft({
    cleanup: proposed['cleanup.policy'],
    time: limitOf(proposed['retention.ms'], timeUnits, 'd'),
    size: limitOf(proposed['retention.bytes'], sizeUnits, 'GiB'),
    undo: limitOf(proposed['lograft.snapshot.undo.ms'], timeUnits, 'h'),
  })
  const hasField = (name: PolicyConfig): boolean => {
    if (name === 'lograft.snapshot.undo.ms') return hasSnapshotPolicy(draft.cleanup)
    if (name === 'cleanup.policy' || draft.cleanup.includes('delete')) return true
    // A limit that has no effect under the current policy keeps its field, so that it can be removed.
    return draft.cleanup === current['cleanup.policy'] && ownLimits.includes(name)
  }
  const edited: Policy = {
    'cleanup.policy': draft.cleanup,
    'retention.ms': limitValue(draft.time, timeUnits),
    'retention.bytes': limitValue(draft.size, sizeUnits),
    'lograft.snapshot.undo.ms': draft.undo.amount === '' ? '0' : limitValue(draft.undo, timeUnits),
  }
  const preview = (event: SubmitEvent): void => {
    event.preventDefault()
    // The policy snapshot,delete inherits no limits, so a change to or from it has to send those that the form shows.
    const inheritsAnew =
      isLimitedSnapshotPolicy(draft.cleanup) !== isLimitedSnapshotPolicy(current['cleanup.policy'])
    const isSent = (name: PolicyConfig): boolean =>
      hasField(name) && (edited[name] !== current[name] || (inheritsAnew && isRetentionLimit(name)))
    const changes = policyConfigs.map((name) => [name, isSent(name) ? edited[name] : null])
    navigate(linkWith(Object.fromEntries(changes)))
    reloadQueries()
  }
  const isListed = cleanupPolicies.some(([value]) => value === draft.cleanup)
  const isEdited = policyConfigs.some((name) => hasField(name) && edited[name] !== proposed[name])
  return (
    <>
      <form class="toolbar policy" onSubmit={preview}>
        <SelectField
          label={policyLabels['cleanup.policy']}
          choices={
            isListed ? cleanupPolicies : [...cleanupPolicies, [draft.cleanup, draft.cleanup || 'None']]
          }
          value={draft.cleanup}
          onChange={(cleanup) => setDraft({ ...draft, cleanup })}
        />
        {hasField('retention.ms') && (
          <LimitField
            label={policyLabels['retention.ms']}
            units={timeUnits}
            limit={draft.time}
            onChange={(time) => setDraft({ ...draft, time })}
          />
        )}
        {hasField('retention.bytes') && (
          <LimitField
            label={policyLabels['retention.bytes']}
            units={sizeUnits}
            limit={draft.size}
            onChange={(size) => setDraft({ ...draft, size })}
          />
        )}
        {hasField('lograft.snapshot.undo.ms') && (
          <LimitField
            label={policyLabels['lograft.snapshot.undo.ms']}
            placeholder="None"
            units={timeUnits}
            limit={draft.undo}
            onChange={(undo) => setDraft({ ...draft, undo })}
          />
        )}
        <button type="submit" class={isEdited ? 'primary' : ''}>
          Preview
        </button>
      </form>
      {!isEdited && children}
    </>
  )
}

export function LimitField({
  label,
  placeholder = 'No limit',
  units,
  limit,
  onChange,
}: {
  label: string
  placeholder?: string
  units: Units
  limit: Limit
  onChange: (limit: Limit) => void
}) {
  return (
    <div class="limit">
      <TextField
        label={label}
        placeholder={placeholder}
        pattern={amountPattern}
        value={limit.amount}
        onChange={(amount) => onChange({ ...limit, amount })}
      />
      <SelectField
        label={`Unit of “${label}”`}
        isLabelHidden
        choices={Object.keys(units).map((unit) => [unit, unitTitles[unit] ?? unit])}
        value={limit.unit}
        onChange={(unit) => onChange({ ...limit, unit })}
      />
    </div>
  )
}
