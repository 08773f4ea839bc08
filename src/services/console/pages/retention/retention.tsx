/** The retention policy of a topic, what it deletes, and what a different one would delete. */
import { linkWith, navigate, parameter } from '../../address.ts'
import { call, type ResponseFrom, useRoute } from '../../api/call.ts'
import { defaultPollMs, reloadQueries } from '../../api/use-query.ts'
import { plural } from '../../text/format.ts'
import { DialogButton, FormDialog } from '../../ui/dialog.tsx'
import { Card } from '../../ui/page.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import { Text } from '../../ui/text.tsx'
import { showToast } from '../../ui/toast.tsx'
import { Consequences } from './consequences.tsx'
import { type PolicyConfig, policyConfigs } from './policy.ts'
import { type Policy, PolicyForm } from './policy-form.tsx'
import { SnapshotNames } from './snapshot-names.tsx'
import { Timelines } from './timeline.tsx'

type Timeline = ResponseFrom<'GET /api/topics/:topic/timeline'>
type Change = readonly [name: PolicyConfig, value: string]

/** During an upgrade, a broker that lacks this config may describe the topic. */
const absentConfigs = { 'lograft.snapshot.undo.ms': '0' }

export function RetentionTab({ topic }: { topic: string }) {
  const configs = useRoute('GET /api/topics/:topic/configs', { params: { topic } })
  return (
    <Loaded query={configs}>
      {(all) => (
        <Retention
          topic={topic}
          current={
            {
              ...absentConfigs,
              ...Object.fromEntries(all.map(({ name, value }) => [name, value ?? ''])),
            } as Policy
          }
        />
      )}
    </Loaded>
  )
}

function Retention({ topic, current }: { topic: string; current: Policy }) {
  const changes = policyConfigs
    .map((name): Change => [name, parameter(name)])
    .filter(([, value]) => value !== '')
  const timeline = useRoute(
    'GET /api/topics/:topic/timeline',
    { params: { topic }, query: { set: changes.map((change) => change.join('=')) } },
    { pollMs: defaultPollMs, keepsValue: true },
  )
  const previewed = changes.length > 0 && !timeline.isLoading ? timeline.value : null
  return (
    <>
      <Card title="Policy">
        <div class="card-body">
          <PolicyForm current={current} proposed={{ ...current, ...Object.fromEntries(changes) }}>
            {previewed !== null && (
              <>
                <Consequences timeline={previewed} compacts={compacts(changes)} />
                <div class="actions">
                  {previewed.refusal === null && (
                    <DialogButton
                      label="Apply policy"
                      route="PATCH /api/topics/:topic/configs"
                      class="primary"
                    >
                      {(close) => (
                        <ApplyPolicy
                          topic={topic}
                          current={current}
                          changes={changes}
                          timeline={previewed}
                          onClose={close}
                        />
                      )}
                    </DialogButton>
                  )}
                  <button type="button" onClick={endPreview}>
                    Discard
                  </button>
                  <span class="muted">Nothing has changed yet.</span>
                </div>
              </>
            )}
          </PolicyForm>
        </div>
      </Card>
      <Loaded query={timeline}>
        {({ partitions, unavailablePartitions, warnings = [] }) => (
          <>
            {warnings.map((warning) => (
              <Notice key={warning} tone="warning">
                <Text value={`${warning}.`} />
              </Notice>
            ))}
            {unavailablePartitions.length > 0 && (
              <Notice tone="warning">
                No leader has responded for {plural(unavailablePartitions.length, 'partition')}:{' '}
                <Text value={unavailablePartitions.join(', ')} />.
              </Notice>
            )}
            {current['cleanup.policy'].includes('delete') &&
              partitions.some(({ outlook }) => outlook?.isPrompt === false) && (
                <Notice tone="info">
                  Records can stay a week longer than their retention. To delete them on time, set the config{' '}
                  <code>lograft.retention.prompt</code> to <code>true</code>.
                </Notice>
              )}
            <Timelines partitions={partitions} isPreview={changes.length > 0} />
            <SnapshotNames topic={topic} partitions={partitions} />
          </>
        )}
      </Loaded>
    </>
  )
}

const endPreview = (): void =>
  navigate(linkWith(Object.fromEntries(policyConfigs.map((name) => [name, null]))))

const compacts = (changes: readonly Change[]): boolean =>
  changes.some(([name, value]) => name === 'cleanup.policy' && value.includes('compact'))

interface ApplyProps {
  readonly topic: string
  readonly current: Policy
  readonly changes: readonly Change[]
  readonly timeline: Timeline
  readonly onClose: () => void
}

function ApplyPolicy({ topic, current, changes, timeline, onClose }: ApplyProps) {
  const apply = async (): Promise<void> => {
    await call('PATCH /api/topics/:topic/configs', { params: { topic }, body: Object.fromEntries(changes) })
    showToast('Applied the policy. The next retention check enforces it.')
    endPreview()
    reloadQueries()
  }
  return (
    <FormDialog title="Apply this policy?" submit="Apply" isDestructive onSubmit={apply} onClose={onClose}>
      <div>
        {changes.map(([name, value]) => (
          <p key={name}>
            <code>{name}</code> changes from <code>{current[name]}</code> to{' '}
            <code>
              <b>
                <Text value={value} />
              </b>
            </code>
            .
          </p>
        ))}
      </div>
      <Consequences timeline={timeline} compacts={compacts(changes)} />
      <p>Deleted records cannot be restored.</p>
    </FormDialog>
  )
}
