/** The installed Chromium, and pages of it that record what goes wrong in them. */
import { accessSync, constants } from 'node:fs'
import { delimiter, join } from 'node:path'
import { type Browser, type BrowserContextOptions, chromium, type Locator, type Page } from 'playwright-core'

function installed(names: readonly string[]): string | undefined {
  const candidates = (process.env.PATH ?? '')
    .split(delimiter)
    .flatMap((directory) => names.map((name) => join(directory, name)))
  return candidates.find((path) => {
    try {
      accessSync(path, constants.X_OK)
      return true
    } catch {
      return false
    }
  })
}

export const chromiumPath = installed(['chromium', 'chromium-browser', 'google-chrome'])

/** Chromium must not look for its own servers. */
const args = [
  '--disable-quic',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
  '--no-first-run',
]

export const launchBrowser = (): Promise<Browser> =>
  chromium.launch({ executablePath: chromiumPath ?? '', args })

export const desktop = { width: 1360, height: 860 }
export const phone = { width: 390, height: 800 }

/** A browser tab with the console, which tests operate by roles and labels, as a screen reader does. */
export class ConsoleTab {
  readonly page: Page
  readonly url: string
  /** Exceptions, violations of the Content-Security-Policy, and alerts that injected markup would open. */
  readonly errors: string[] = []

  private constructor(page: Page, url: string) {
    this.page = page
    this.url = url
    page.on('pageerror', ({ message }) => this.errors.push(message))
    page.on(
      'console',
      (message) => /Security Policy|Trusted/.test(message.text()) && this.errors.push(message.text()),
    )
    page.on('dialog', (dialog) => {
      this.errors.push(`dialog: ${dialog.message()}`)
      void dialog.dismiss()
    })
  }

  static async open(browser: Browser, url: string, options: BrowserContextOptions = {}): Promise<ConsoleTab> {
    const page = await browser.newPage({
      viewport: desktop,
      timezoneId: 'UTC',
      reducedMotion: 'reduce',
      ...options,
    })
    page.setDefaultTimeout(Number(process.env.LOGRAFT_BROWSER_TIMEOUT_MS ?? 60_000))
    return new ConsoleTab(page, url)
  }

  async go(address: string): Promise<void> {
    await this.page.goto(`${this.url}/console/#/${address}`)
  }

  /** The open dialog, or else the whole page. */
  get #scope(): Locator {
    return this.page.locator('dialog[open], body:not(:has(dialog[open]))')
  }

  button(name: string | RegExp): Locator {
    return this.#scope.getByRole('button', { name, exact: true })
  }

  link(name: string | RegExp): Locator {
    return this.#scope.getByRole('link', { name, exact: true })
  }

  field(label: string): Locator {
    return this.#scope.getByLabel(label, { exact: true })
  }

  async fill(values: Readonly<Record<string, string>>): Promise<void> {
    for (const [label, value] of Object.entries(values)) await this.field(label).fill(value)
  }

  async choose(label: string, option: string): Promise<void> {
    await this.field(label).selectOption({ label: option })
  }

  async sees(text: string | RegExp): Promise<void> {
    await this.#scope.getByText(text).filter({ visible: true }).first().waitFor()
  }

  /** Waits until a control is disabled, and names this missing right. */
  async denies(control: Locator, right: string): Promise<void> {
    await control.and(this.page.locator(`:is(:disabled, [aria-disabled])[title*="needs ${right}"]`)).waitFor()
  }

  /** Waits until nothing is loading. */
  async settled(): Promise<void> {
    await this.page.locator('main:has(h1):not(:has(.skeleton, [aria-busy=true]))').waitFor()
  }

  /** The texts of the cells of a table, once its first row contains `first`. */
  async rows(table: string, first: string | RegExp = ''): Promise<string[][]> {
    const selector = `table[aria-label="${table}"] > tbody > tr`
    await this.page.locator(`${selector}:first-child`).filter({ hasText: first }).waitFor()
    return await this.page.evaluate(
      `[...document.querySelectorAll('${selector}')].map((row) => [...row.cells].map((cell) => cell.textContent))`,
    )
  }

  async stat(label: string): Promise<string | null> {
    return await this.page.locator(`.stats dt:text-is("${label}") + dd`).textContent()
  }

  async isTooWide(): Promise<boolean> {
    return await this.page.evaluate('document.documentElement.scrollWidth > innerWidth')
  }
}
