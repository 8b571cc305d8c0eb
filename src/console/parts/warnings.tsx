import { escapeInvisible } from "../model/format.ts";

/**
 * Shows the server's warnings about metadata and rules. They are escaped, because they quote
 * user-supplied text.
 */
export function Warnings({ texts = [] }: { readonly texts: readonly string[] | undefined }) {
  return (
    <>
      {texts.map((text) => (
        <p key={text} class="notice users">
          {escapeInvisible(text)}
        </p>
      ))}
    </>
  );
}
