import { useRef } from "preact/hooks";
import { type JsonText, layOutJson, printJson, readJsonText } from "#base/json-text";
import { takeFocus } from "../frame/focus.ts";
import { Form } from "./form.tsx";

interface JsonEditorProps {
  readonly label: string;
  /** As it is when the editor opens. */
  readonly value: unknown;
  readonly action?: string;
  readonly save: (value: JsonText) => Promise<unknown>;
}

/** A value as JSON, to be changed; nothing is sent that is none. */
export function JsonEditor({ label, value, action = "Save", save }: JsonEditorProps) {
  const { current: first } = useRef(layOutJson(printJson(value), 2));
  return (
    <Form class="editor" action={action} send={(text) => save(readJsonText(text("value")))}>
      <textarea
        ref={takeFocus}
        name="value"
        aria-label={label}
        spellcheck={false}
        rows={Math.min(24, first.split("\n").length + 1)}
        defaultValue={first}
      />
    </Form>
  );
}
