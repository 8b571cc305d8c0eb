import type { InvocationView } from "#core/api-types/views";
import type { Journal } from "../../api/run.ts";
import { copyText } from "../../frame/copy.ts";
import { useShortcuts } from "../../frame/keys.ts";
import { updateUrlQuery } from "../../frame/router.ts";
import { printRun } from "../../model/print-run.ts";

interface PlainRunProps {
  readonly run: InvocationView;
  readonly journal: Journal;
}

export function PlainTextRunView({ run, journal }: PlainRunProps) {
  const text = printRun(run, journal);
  const leave = (): void => updateUrlQuery({ plain: undefined });
  useShortcuts([{ key: "Escape", does: "back to the page", run: leave }]);
  return (
    <>
      <p class="buttons">
        <button type="button" onClick={() => void copyText(text)}>
          Copy
        </button>
        <button type="button" class="plain" title="Esc" onClick={leave}>
          As a page
        </button>
      </p>
      <pre class="users text">{text}</pre>
    </>
  );
}
