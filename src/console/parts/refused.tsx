/** Why the server did not take something, or why it was not even sent. */
export function Refused({ why }: { readonly why: unknown }) {
  if (why === undefined) return null;
  const { message } = why as Error;
  return (
    <span class="tone-failed users" role="alert">
      {why instanceof SyntaxError ? `This is no JSON: ${message}. A text has quotes.` : message}
    </span>
  );
}
