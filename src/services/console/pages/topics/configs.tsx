/** The configs of a topic, and the form that changes one. */
import { useState } from 'preact/hooks'
import { call, useRoute } from '../../api/call.ts'
import { reloadQueries } from '../../api/use-query.ts'
import { asSentence } from '../../text/format.ts'
import { type Config, ConfigTable, meaningOf } from '../../ui/config-table.tsx'
import { DialogButton, FormDialog } from '../../ui/dialog.tsx'
import { Checkbox, TextField } from '../../ui/fields.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import { showToast } from '../../ui/toast.tsx'
import { policyConfigs } from '../retention/policy.ts'

export function ConfigsTab({ topic }: { topic: string }) {
  const configs = useRoute('GET /api/topics/:topic/configs', { params: { topic } })
  return (
    <Loaded query={configs}>
      {(all) => (
        <ConfigTable
          configs={all}
          actionOf={(config) => (
            <DialogButton
              label="Edit"
              route="PATCH /api/topics/:topic/configs"
              description={`Edit ${config.name}`}
              class="small"
            >
              {(close) => <EditConfig topic={topic} config={config} onClose={close} />}
            </DialogButton>
          )}
        />
      )}
    </Loaded>
  )
}

function EditConfig({ topic, config, onClose }: { topic: string; config: Config; onClose: () => void }) {
  const { name } = config
  const [value, setValue] = useState(config.value ?? '')
  const [isRestored, setRestored] = useState(false)
  const mayDelete = policyConfigs.some((one) => one === name)
  const save = async (): Promise<void> => {
    const body = { [name]: isRestored ? null : value.trim() }
    await call('PATCH /api/topics/:topic/configs', { params: { topic }, body })
    showToast(`Saved ${name}.`)
    reloadQueries()
  }
  return (
    <FormDialog title={name} submit="Save" isDestructive={mayDelete} onSubmit={save} onClose={onClose}>
      {config.documentation && <p class="muted">{asSentence(config.documentation)}</p>}
      <TextField
        label="Value"
        hint={meaningOf({ name, value })}
        autofocus
        disabled={isRestored}
        value={value}
        onChange={setValue}
      />
      {!config.isDefault && (
        <Checkbox label="Restore the default" value={isRestored} onChange={setRestored} />
      )}
      {mayDelete && (
        <Notice tone="warning">
          This change can delete records permanently. The Retention tab previews which.
        </Notice>
      )}
    </FormDialog>
  )
}
