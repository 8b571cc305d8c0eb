import { useSignal } from "@preact/signals";
import { readJsonText } from "#base/json-text";
import { putSchedule } from "../../api/schedules.ts";
import { listServices } from "../../api/services.ts";
import { focusOnMount } from "../../frame/focus.ts";
import { useResource } from "../../frame/resource.ts";
import { currentView, linkTo, navigate } from "../../frame/router.ts";
import { Form } from "../../parts/form.tsx";

const EXAMPLES = { cron: "0 3 * * *", every: "15m" } as const;

/**
 * The form for a new schedule. It has only the essential fields; the user can edit the rest
 * afterwards.
 */
export function NewSchedule({ onCreate }: { readonly onCreate: () => void }) {
  const { state } = useResource("services", listServices);
  const kind = useSignal<"cron" | "every">("cron");
  const handlers = (state.value.value ?? []).flatMap(({ name, ty, handlers: all }) =>
    all.map((handler) => `${name}/${ty === "Service" ? "" : "KEY/"}${handler.name}`),
  );
  const create = async (written: (name: string) => string): Promise<void> => {
    const text = (name: string) => written(name).trim();
    const [name, input] = [text("name"), text("input")];
    const definition = {
      call: text("call"),
      ...(text("scope") === "" ? {} : { scope: text("scope") }),
      [kind.value]: text("when"),
      ...(kind.value === "cron" ? { zone: text("zone") } : {}),
      ...(input === "" ? {} : { json: readJsonText(input) }),
    };
    await putSchedule(name, definition, 0);
    onCreate();
    navigate(linkTo(["schedules", name]));
  };
  return (
    <Form class="form" action="Create" send={create}>
      <label>
        Name
        <input
          ref={focusOnMount}
          name="name"
          required
          autocomplete="off"
          placeholder="nightly report"
        />
      </label>
      <label>
        Calls
        <input
          name="call"
          required
          list="handlers"
          autocomplete="off"
          placeholder="Service/handler, or Service/key/handler"
          defaultValue={currentView.value.query.get("call") ?? ""}
        />
        <datalist id="handlers">
          {handlers.map((handler) => (
            <option key={handler} value={handler} />
          ))}
        </datalist>
      </label>
      <label>
        Scope, if it has one
        <input name="scope" autocomplete="off" />
      </label>
      <label>
        When
        <span class="buttons">
          <select
            aria-label="Kind of times"
            onChange={(event) => {
              kind.value = event.currentTarget.value as "cron" | "every";
            }}
          >
            <option value="cron">cron: minute, hour, day, month, weekday</option>
            <option value="every">every</option>
          </select>
          <input name="when" required class="mono" placeholder={EXAMPLES[kind.value]} />
        </span>
      </label>
      {kind.value === "cron" && (
        <label>
          Time zone
          <input name="zone" defaultValue={Intl.DateTimeFormat().resolvedOptions().timeZone} />
        </label>
      )}
      <label>
        Input as JSON, if it needs one
        <textarea name="input" rows={3} spellcheck={false} />
      </label>
    </Form>
  );
}
