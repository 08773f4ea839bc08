/** The console: one page, whose address after # names what it shows. */
import { render } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { Cluster } from './pages/cluster.tsx'
import { Group, Groups } from './pages/groups.tsx'
import { Schemas, Subject } from './pages/schemas.tsx'
import { Topic, Topics } from './pages/topics.tsx'
import { Account, SignIn, useSession } from './session.tsx'

const sections = { topics: 'Topics', groups: 'Groups', schemas: 'Schemas', cluster: 'Cluster' } as const

function App() {
  const [hash, setHash] = useState(location.hash)
  useEffect(() => {
    const change = (): void => setHash(location.hash)
    addEventListener('hashchange', change)
    return () => removeEventListener('hashchange', change)
  }, [])
  const controls = useSession()
  const { session } = controls
  const [, section = 'topics', name] = /^#\/(\w+)(?:\/(.+))?$/.exec(hash) ?? []
  return (
    <>
      <header>
        <strong>lograft</strong>
        {session.state === 'signed in' && (
          <>
            <nav>
              {Object.entries(sections).map(([id, title]) => (
                <a key={id} href={`#/${id}`} {...(id === section ? { 'aria-current': 'page' } : {})}>
                  {title}
                </a>
              ))}
            </nav>
            <Account identity={session.identity} controls={controls} />
          </>
        )}
      </header>
      <main>
        {session.state === 'signed out' && <SignIn notice={session.notice} onSignedIn={controls.refresh} />}
        {session.state === 'signed in' &&
          pageOf(section, name === undefined ? null : decodeURIComponent(name))}
      </main>
    </>
  )
}

function pageOf(section: string, name: string | null) {
  switch (section) {
    case 'groups':
      return name === null ? <Groups /> : <Group key={name} name={name} />
    case 'schemas':
      return name === null ? <Schemas /> : <Subject key={name} name={name} />
    case 'cluster':
      return <Cluster />
    default:
      return name === null ? <Topics /> : <Topic key={name} name={name} />
  }
}

render(<App />, document.body)
