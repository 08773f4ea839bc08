/** The console follows the system's color scheme until the user chooses the other one. */
import { useEffect, useState } from 'preact/hooks'
import { Icon } from './icon.tsx'

type Theme = 'light' | 'dark'

const themeKey = 'lograft.theme'
const prefersDark = matchMedia('(prefers-color-scheme: dark)')
const changes = new EventTarget()

const systemTheme = (): Theme => (prefersDark.matches ? 'dark' : 'light')

function currentTheme(): Theme {
  const stored = localStorage.getItem(themeKey)
  return stored === 'light' || stored === 'dark' ? stored : systemTheme()
}

function applyTheme(): void {
  document.documentElement.style.colorScheme = currentTheme()
  changes.dispatchEvent(new Event('change'))
}

export function startTheme(): void {
  prefersDark.addEventListener('change', applyTheme)
  applyTheme()
}

export function useTheme(): Theme {
  const [theme, setTheme] = useState(currentTheme)
  useEffect(() => {
    const update = (): void => setTheme(currentTheme())
    changes.addEventListener('change', update)
    return () => changes.removeEventListener('change', update)
  }, [])
  return theme
}

export function ThemeButton() {
  const other = useTheme() === 'dark' ? 'light' : 'dark'
  const choose = (): void => {
    if (other === systemTheme()) localStorage.removeItem(themeKey)
    else localStorage.setItem(themeKey, other)
    applyTheme()
  }
  const label = `Use the ${other} theme`
  return (
    <button type="button" class="quiet" aria-label={label} title={label} onClick={choose}>
      <Icon name={other} />
    </button>
  )
}
