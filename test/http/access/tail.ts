/** Reads a live tail. */
export interface Tail {
  /** Resolves when the stream has contained the text. */
  until(text: string): Promise<void>
  /** Resolves at the end of the stream, with everything that it has contained. */
  end(): Promise<string>
}

export async function openTail(
  url: string,
  topic: string,
  credentials: Record<string, string>,
): Promise<Tail> {
  const headers = { ...credentials, accept: 'text/event-stream' }
  const response = await fetch(`${url}/api/topics/${topic}/records`, { headers })
  if (!response.ok) throw new Error(await response.text())
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader()
  let received = ''
  const readOn = async (): Promise<boolean> => {
    const value = (await reader?.read())?.value
    received += value ?? ''
    return value !== undefined
  }
  return {
    async until(text) {
      while (!received.includes(text))
        if (!(await readOn())) throw new Error(`the tail has ended: ${received}`)
    },
    async end() {
      while (await readOn());
      return received
    },
  }
}
