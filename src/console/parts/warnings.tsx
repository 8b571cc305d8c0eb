import { visible } from "../model/format.ts";

/** The server's warnings about metadata and rules. They quote the text of users. */
export function Warnings({ texts = [] }: { readonly texts: readonly string[] | undefined }) {
  return (
    <>
      {texts.map((text) => (
        <p key={text} class="notice users">
          {visible(text)}
        </p>
      ))}
    </>
  );
}
