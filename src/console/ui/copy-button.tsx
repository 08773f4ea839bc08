import { useState } from 'preact/hooks'
import { Icon, type IconName } from './icon.tsx'

export function CopyButton({ label, text, icon = 'copy' }: { label: string; text: string; icon?: IconName }) {
  const [outcome, setOutcome] = useState('')
  const report = (message: string): void => {
    setOutcome(message)
    setTimeout(() => setOutcome(''), 2000)
  }
  // Browsers offer the clipboard only on HTTPS and on loopback.
  if (!isSecureContext) return null
  const copy = (): void =>
    void navigator.clipboard.writeText(text).then(
      () => report('Copied'),
      () => report('Not allowed'),
    )
  return (
    <button type="button" class="small" aria-live="polite" onClick={copy}>
      <Icon name={icon} />
      {outcome || label}
    </button>
  )
}
