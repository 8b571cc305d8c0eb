import { useSignal } from "@preact/signals";
import { copyText } from "../frame/copy.ts";
import { escapeInvisible } from "../model/format.ts";
import { ActionButton } from "./action-button.tsx";

/** Lines to paste elsewhere, with a button that copies them. */
export function Command({ text }: { readonly text: string }) {
  const isCopied = useSignal(false);
  return (
    <div class="command">
      <pre class="excerpt users">{escapeInvisible(text)}</pre>
      <ActionButton
        name={isCopied.value ? "Copied" : "Copy"}
        run={async () => {
          await copyText(text);
          isCopied.value = true;
        }}
      />
    </div>
  );
}
