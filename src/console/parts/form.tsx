import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { ActionError } from "./action-error.tsx";

interface FormProps {
  readonly class?: string;
  /** The label of the submit button. */
  readonly action: string;
  readonly isReady?: boolean;
  /** Additional buttons. A button that also submits the form needs a name and a value. */
  readonly others?: ComponentChildren;
  /**
   * Called on submit with a function that returns a field's text by its name. The form shows any
   * error that it throws.
   */
  readonly send: (text: (name: string) => string) => unknown;
  readonly children: ComponentChildren;
}

/** A form with a submit button, which shows the error if the submission fails. */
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
        // A double click must not submit the form twice.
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
        <ActionError why={problem.value} />
      </div>
    </form>
  );
}

/** Ignores the second click of a double click, which may come after the response to the first. */
function ignoreSecondClick(event: MouseEvent): void {
  if (event.detail > 1) event.preventDefault();
}
