/** The configs of a topic, and the form that changes one. */

import { useState } from 'preact/hooks'
import { call, useRoute } from '../../api/call.ts'
import { reloadQueries } from '../../api/use-query.ts'
import { asSentence, unknownValue } from '../../text/format.ts'
import { type Config, ConfigTable, meaningOf } from '../../ui/config-table.tsx'
import { DialogButton, FormDialog } from '../../ui/dialog.tsx'
import { Checkbox, TextField } from '../../ui/fields.tsx'
import { Fresh } from '../../ui/fresh.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import { Text } from '../../ui/text.tsx'
import { showToast } from '../../ui/toast.tsx'
import { policyConfigs } from '../retention/policy.ts'
import type { SeenTopic } from './seen-topic.ts'

export function ConfigsTab({ topic, topicId }: SeenTopic) {
  const configs = useRoute('GET /api/topics/:topic/configs', { params: { topic } })
  const reload = async (shown: Config): Promise<Config> => {
    const all = await call('GET /api/topics/:topic/configs', { params: { topic } })
    return all.find(({ name }) => name === shown.name) ?? shown
  }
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
              {(close) => (
                <Fresh title={config.name} load={() => reload(config)} onClose={close}>
                  {(current) => (
                    <EditConfig topic={topic} topicId={topicId} config={current} onClose={close} />
                  )}
                </Fresh>
              )}
            </DialogButton>
          )}
        />
      )}
    </Loaded>
  )
}

function EditConfig({
  topic,
  topicId,
  config,
  onClose,
}: SeenTopic & { config: Config; onClose: () => void }) {
  const { name } = config
  const [value, setValue] = useState(config.value ?? '')
  const [isRestored, setRestored] = useState(false)
  const mayDelete = policyConfigs.some((one) => one === name)
  const save = async (): Promise<void> => {
    const body = { [name]: isRestored ? null : value.trim() }
    await call('PATCH /api/topics/:topic/configs', { params: { topic }, query: { topicId }, body })
    showToast(`Saved ${name}.`)
    reloadQueries()
  }
  return (
    <FormDialog title={name} submit="Save" isDestructive={mayDelete} onSubmit={save} onClose={onClose}>
      {config.documentation && <p class="muted">{asSentence(config.documentation)}</p>}
      <p>
        It is{' '}
        <b>
          <Text value={meaningOf(config) || (config.value ?? unknownValue)} />
        </b>{' '}
        now.
      </p>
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
