import { useRef } from "preact/hooks";
import { type JsonText, printJson, readJsonText, reformatJson } from "#base/json-text";
import { focusOnMount } from "../frame/focus.ts";
import { Form } from "./form.tsx";

interface JsonEditorProps {
  readonly label: string;
  /** The initial value. Later changes of this prop are ignored. */
  readonly value: unknown;
  readonly action?: string;
  readonly save: (value: JsonText) => Promise<unknown>;
}

/** Edits a value as JSON. Invalid JSON is not submitted. */
export function JsonEditor({ label, value, action = "Save", save }: JsonEditorProps) {
  const { current: first } = useRef(reformatJson(printJson(value), 2));
  return (
    <Form class="editor" action={action} send={(text) => save(readJsonText(text("value")))}>
      <textarea
        ref={focusOnMount}
        name="value"
        aria-label={label}
        spellcheck={false}
        rows={Math.min(24, first.split("\n").length + 1)}
        defaultValue={first}
      />
    </Form>
  );
}
