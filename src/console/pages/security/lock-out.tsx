/** The warning for a change that takes away the access of the user who makes it. */
export function LockOut({ children }: { children: string }) {
  return (
    <b>
      {' '}
      {children} You may lock yourself out, and if there is no other administrator, nobody can let you in
      again.
    </b>
  )
}
