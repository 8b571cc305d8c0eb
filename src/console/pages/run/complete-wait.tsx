import type { ComponentChildren } from "preact";
import { readJsonText } from "#base/json-text";
import type { CompleteStepBody, WaitingFor } from "#core/api-types/views";
import { completeInvocationWait } from "../../api/calls.ts";
import { focusOnMount } from "../../frame/focus.ts";
import { Form } from "../../parts/form.tsx";

/** A form that resolves or rejects the awakeable or promise that a run waits for. */
export function CompleteWaitForm({ id, wait }: { readonly id: string; readonly wait: WaitingFor }) {
  if (wait.kind !== "awakeable" && wait.kind !== "promise") return null;
  const what =
    wait.kind === "awakeable" ? { awakeable: wait.awakeable } : { promise: wait.promise };
  const send: ResultFormProps["send"] = (result) =>
    completeInvocationWait(id, { ...what, ...result });
  return <ManualResultForm action="Resolve" failing="Reject" send={send} />;
}

interface ResultFormProps {
  /**
   * The label of the button that sends a value. `failing` labels the button that sends a failure.
   */
  readonly action: string;
  readonly failing: string;
  /**
   * The initial text of the input field. If it is set, the field takes the focus, so set it only
   * when the user has opened the form explicitly.
   */
  readonly first?: string;
  readonly send: (result: Pick<CompleteStepBody, "value" | "failure">) => Promise<unknown>;
  readonly others?: ComponentChildren;
  /** Text that explains the effect of submitting the form. */
  readonly children?: ComponentChildren;
}

/** A form in which the user enters a value or a failure by hand. */
export function ManualResultForm({
  action,
  failing,
  first,
  send,
  others,
  children,
}: ResultFormProps) {
  const read = async (text: (name: string) => string): Promise<void> => {
    const value = text("value").trim();
    if (text("ends") === "reject") await send({ failure: value || "rejected by an operator" });
    else if (value !== "") await send({ value: readJsonText(value) });
    else throw new Error("Nothing was sent: write the value first, null if there is none.");
  };
  const buttons = (
    <>
      <button type="submit" class="grave" name="ends" value="reject">
        {failing}
      </button>
      {others}
    </>
  );
  return (
    <Form class="form" action={action} send={read} others={buttons}>
      {children !== undefined && <p class="users">{children}</p>}
      <label>
        Its value as JSON, or why it is rejected
        <textarea
          ref={first === undefined ? null : focusOnMount}
          name="value"
          rows={Math.min(12, (first ?? "").split("\n").length + 2)}
          spellcheck={false}
          defaultValue={first ?? ""}
        />
      </label>
    </Form>
  );
}
