import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { Refused } from "./refused.tsx";

interface FormProps {
  readonly class?: string;
  /** On the button that sends it. */
  readonly action: string;
  readonly isReady?: boolean;
  /** Other buttons; one that sends the form as well has a name and a value. */
  readonly others?: ComponentChildren;
  /** Is given what was written, by the names of the fields. What it throws is shown. */
  readonly send: (text: (name: string) => string) => unknown;
  readonly children: ComponentChildren;
}

/** Fields, and below them why the server did not take what was written. */
export function Form(props: FormProps) {
  const { action, isReady = true, others, send, children } = props;
  const problem = useSignal<unknown>(undefined);
  const isSending = useSignal(false);
  return (
    <form
      class={props.class}
      aria-busy={isSending.value}
      onKeyDown={(event) => {
        const isCommand = event.key === "Enter" && (event.ctrlKey || event.metaKey);
        if (isCommand && isReady) event.currentTarget.requestSubmit();
      }}
      onSubmit={async (event) => {
        event.preventDefault();
        // A double click must not start two runs.
        if (isSending.value) return;
        isSending.value = true;
        problem.value = undefined;
        const written = new FormData(event.currentTarget, event.submitter);
        try {
          await send((name) => String(written.get(name) ?? ""));
        } catch (error) {
          problem.value = error;
        }
        isSending.value = false;
      }}
    >
      {children}
      <div class="buttons">
        <button
          type="submit"
          class="main"
          title="Ctrl+Enter"
          disabled={!isReady}
          onClick={ignoreSecondClick}
        >
          {action}
        </button>
        {others}
        <Refused why={problem.value} />
      </div>
    </form>
  );
}

/** The answer to the first half of a double click may come before the second half. */
function ignoreSecondClick(event: MouseEvent): void {
  if (event.detail > 1) event.preventDefault();
}
