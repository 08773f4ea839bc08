/** Short confirmations of what the user has done. */
import { useEffect, useState } from 'preact/hooks'
import { Icon } from './icon.tsx'
import { Text } from './text.tsx'

const toasts = new EventTarget()
const toastMs = 6000

export const showToast = (message: string): void =>
  void toasts.dispatchEvent(new CustomEvent('toast', { detail: message }))

export function Toasts() {
  const [message, setMessage] = useState('')
  useEffect(() => {
    let timer = 0
    const show = (event: Event): void => {
      setMessage((event as CustomEvent<string>).detail)
      clearTimeout(timer)
      timer = window.setTimeout(() => setMessage(''), toastMs)
    }
    toasts.addEventListener('toast', show)
    return () => toasts.removeEventListener('toast', show)
  }, [])
  // Screen readers announce a change only in a live region that already existed.
  return (
    <div class="toasts" role="status">
      {message !== '' && (
        <p>
          <Icon name="good" />
          <Text value={message} />
        </p>
      )}
    </div>
  )
}
