import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { focusOnMount } from "../frame/focus.ts";
import { ActionError } from "./action-error.tsx";

interface ActionButtonProps {
  /** The button's label, such as `Cancel`. */
  readonly name: string;
  /**
   * The consequences of an action that cannot be undone. If set, the button first shows them and
   * needs a confirmation.
   */
  readonly warning?: ComponentChildren;
  /** The reason why the action is unavailable. If set, the button is disabled. */
  readonly obstacle?: string | undefined;
  readonly isGrave?: boolean;
  readonly run: () => Promise<unknown>;
}

/** A button that runs an action, and shows the error if it fails. */
export function ActionButton({ name, warning, obstacle, isGrave, run }: ActionButtonProps) {
  const state = useSignal<"idle" | "asks" | "runs">("idle");
  const problem = useSignal<unknown>(undefined);
  const go = async (): Promise<void> => {
    state.value = "runs";
    problem.value = undefined;
    try {
      await run();
    } catch (error) {
      problem.value = error;
    }
    state.value = "idle";
  };
  const start = (): void => {
    if (warning === undefined) void go();
    else state.value = "asks";
  };
  if (state.value === "asks") {
    return (
      <span
        class="deed asks"
        role="alertdialog"
        aria-label={name}
        onKeyDown={(event) => {
          if (event.key !== "Escape") return;
          event.preventDefault();
          state.value = "idle";
        }}
      >
        {warning}
        <button type="button" class="grave" ref={focusOnMount} onClick={() => void go()}>
          {name}
        </button>
        <button
          type="button"
          onClick={() => {
            state.value = "idle";
          }}
        >
          No
        </button>
      </span>
    );
  }
  return (
    <span class="deed">
      <button
        type="button"
        class={isGrave === true ? "grave" : ""}
        disabled={state.value === "runs" || obstacle !== undefined}
        title={obstacle}
        onClick={start}
      >
        {name}
        {warning !== undefined && "…"}
      </button>
      <ActionError why={problem.value} />
    </span>
  );
}
