/** The compatibility level of a subject, and a dialog that changes it. */

import { useState } from 'preact/hooks'
import { call, useRoute } from '../../api/call.ts'
import { reloadQueries } from '../../api/use-query.ts'
import { unknownValue } from '../../text/format.ts'
import { visibleText } from '../../text/visible.ts'
import { DialogButton, FormDialog } from '../../ui/dialog.tsx'
import { SelectField } from '../../ui/fields.tsx'
import { Fresh } from '../../ui/fresh.tsx'
import { showToast } from '../../ui/toast.tsx'

const meanings: Readonly<Record<string, string>> = {
  BACKWARD: 'A new version can read records of the previous one.',
  BACKWARD_TRANSITIVE: 'A new version can read records of all earlier ones.',
  FORWARD: 'The previous version can read records of a new one.',
  FORWARD_TRANSITIVE: 'All earlier versions can read records of a new one.',
  FULL: 'A new version and the previous one can read each other’s records.',
  FULL_TRANSITIVE: 'A new version and all earlier ones can read each other’s records.',
  NONE: 'New versions are not checked, and may break consumers.',
}

const titleOf = (level: string): string => level.charAt(0) + level.slice(1).toLowerCase().replace('_', ' ')

export function Compatibility({ subject }: { subject: string }) {
  const sent = { params: { subject }, query: { defaultToGlobal: true } }
  const { value, error } = useRoute('GET /config/:subject', sent)
  const load = async () => {
    // The registry would also store a level for a subject that has been deleted.
    await call('GET /subjects/:subject/versions', { params: { subject } })
    return await call('GET /config/:subject', sent)
  }
  const level = value?.compatibilityLevel
  if (level === undefined)
    return (
      <small title={visibleText(error?.message ?? '')}>
        {error?.status === 403 ? 'No access' : unknownValue}
      </small>
    )
  return (
    <span class="actions">
      {titleOf(level)}
      <DialogButton
        label="Change"
        route="PUT /config/:subject"
        description="Change compatibility"
        class="small"
      >
        {(close) => (
          <Fresh title="Compatibility" load={load} onClose={close}>
            {({ compatibilityLevel = level }) => (
              <ChangeLevel subject={subject} current={compatibilityLevel} onClose={close} />
            )}
          </Fresh>
        )}
      </DialogButton>
    </span>
  )
}

function ChangeLevel({
  subject,
  current,
  onClose,
}: {
  subject: string
  current: string
  onClose: () => void
}) {
  const [compatibility, setCompatibility] = useState(current)
  const save = async (): Promise<void> => {
    await call('PUT /config/:subject', { params: { subject }, body: { compatibility } })
    showToast('Saved the compatibility level.')
    reloadQueries()
  }
  return (
    <FormDialog title="Compatibility" submit="Save" onSubmit={save} onClose={onClose}>
      <p>
        The level is <b>{titleOf(current)}</b> now.
      </p>
      <SelectField
        label="Level"
        hint={meanings[compatibility]}
        choices={Object.keys(meanings).map((level) => [level, titleOf(level)])}
        value={compatibility}
        onChange={setCompatibility}
      />
    </FormDialog>
  )
}
