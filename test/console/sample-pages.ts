import type { ConsoleTab } from './browser.ts'

interface SamplePage {
  readonly address: string
  /** The buttons that are then pressed. */
  readonly buttons?: readonly string[]
}

/** Every page and the larger dialogs, with the data of the sample shop. */
export const samplePages: Readonly<Record<string, SamplePage>> = {
  overview: { address: 'overview' },
  topics: { address: 'topics' },
  records: { address: 'topics/orders' },
  record: { address: 'topics/orders?record=0-1' },
  produce: { address: 'topics/payments', buttons: ['Produce', 'Add header'] },
  partitions: { address: 'topics/orders?tab=partitions' },
  consumers: { address: 'topics/orders?tab=consumers' },
  configs: { address: 'topics/orders?tab=configs' },
  retention: { address: 'topics/orders?tab=retention&retention.bytes=8388608' },
  segments: { address: 'topics/stock?tab=retention&segments=0' },
  groups: { address: 'groups' },
  group: { address: 'groups/billing' },
  reset: { address: 'groups/analytics', buttons: ['Reset offsets', 'Preview'] },
  queues: { address: 'queues' },
  schemas: { address: 'schemas' },
  subject: { address: 'schemas/payments-value' },
  compare: { address: 'schemas/payments-value?tab=compare' },
  register: { address: 'schemas/payments-value', buttons: ['New version', 'Check'] },
  cluster: { address: 'cluster' },
  broker: { address: 'cluster/1' },
  users: { address: 'security', buttons: ['Create user'] },
  acls: { address: 'security?tab=acls' },
  quotas: { address: 'security?tab=quotas', buttons: ['Set quota'] },
  missing: { address: 'topics/absent' },
}

export async function showPage(tab: ConsoleTab, { address, buttons = [] }: SamplePage): Promise<void> {
  // The page in between tells when the previous one is gone.
  await tab.go('none')
  await tab.sees('no such page')
  await tab.go(address)
  await tab.page.getByText('no such page').waitFor({ state: 'detached' })
  await tab.settled()
  for (const name of buttons) {
    await tab.button(name).click()
    await tab.settled()
  }
}
