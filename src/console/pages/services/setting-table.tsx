import { useSignal } from "@preact/signals";
import type { ServiceSetting } from "#core/api-types/views";
import { changeSetting, getSettings } from "../../api/services.ts";
import { flip } from "../../frame/flip.ts";
import { takeFocus } from "../../frame/focus.ts";
import { useResource } from "../../frame/resource.ts";
import { visible } from "../../model/format.ts";
import { Deed } from "../../parts/deed.tsx";
import { Form } from "../../parts/form.tsx";
import { Problem } from "../../parts/sentence.tsx";

const SOURCES: Readonly<Record<ServiceSetting["from"], string>> = {
  service: "set in its code",
  operator: "changed by an operator",
  server: "default of the server",
  limit: "limit of the server; the service asks for more",
  transport: "does not apply: its deployment answers whole requests",
};

/** What holds for calls of a service, and who said so; most of it can be changed here. */
export function SettingTable({ service }: { readonly service: string }) {
  const { state, refresh } = useResource(service, (signal) => getSettings(service, signal));
  const { value, problem } = state.value;
  return (
    <>
      <Problem problem={problem} />
      <div class="wide">
        <table class="table settings">
          <tbody>
            {value?.settings.map((setting) => (
              <Row
                key={setting.name}
                setting={setting}
                change={async (next) => {
                  await changeSetting(service, setting.name, next);
                  refresh();
                }}
              />
            ))}
          </tbody>
        </table>
      </div>
      <p class="small soft">A change lasts until a new revision is registered.</p>
    </>
  );
}

interface RowProps {
  readonly setting: ServiceSetting;
  readonly change: (value: ServiceSetting["value"]) => Promise<void>;
}

function Row({ setting, change }: RowProps) {
  const { name, value, from, handlers, can_change } = setting;
  const isOpen = useSignal(false);
  return (
    <tr>
      <th scope="row">{name.replaceAll("_", " ")}</th>
      <td>
        {isOpen.value ? (
          <ValueField
            name={name}
            value={String(value)}
            save={async (next) => {
              await change(typeof value === "number" ? Number(next) : next);
              isOpen.value = false;
            }}
          />
        ) : (
          <b>
            {typeof value === "boolean" ? (value ? "yes" : "no") : value === "" ? "none" : value}
          </b>
        )}
      </td>
      <td class="users">
        {SOURCES[from]}
        {handlers.length > 0 && `; of their own: ${visible(handlers.join(", "))}`}
      </td>
      <td>
        {typeof value === "boolean" ? (
          <Deed {...deedOf(name, value)} run={() => change(!value)} />
        ) : (
          can_change && (
            <button
              type="button"
              class="plain"
              aria-label={`Change ${name.replaceAll("_", " ")}`}
              onClick={() => flip(isOpen)}
            >
              {isOpen.value ? "Leave it" : "Change"}
            </button>
          )
        )}
      </td>
    </tr>
  );
}

function deedOf(setting: string, value: boolean) {
  const calls = `This changes ${setting.replaceAll("_", " ")} for all calls.`;
  if (setting !== "public") return { name: value ? "Switch off" : "Switch on", warning: calls };
  return value
    ? { name: "Hide from clients", warning: "Only handlers can call it then." }
    : { name: "Show to clients", warning: "Every client of the ingress can call it." };
}

interface ValueFieldProps {
  readonly name: string;
  readonly value: string;
  readonly save: (value: string) => Promise<void>;
}

function ValueField({ name, value, save }: ValueFieldProps) {
  const example = name === "about" ? "order=$.order.id, amount" : "2h or 30 days";
  return (
    <Form
      action="Save"
      send={async (text) => {
        try {
          await save(text("value"));
        } catch (error) {
          // Before it stands where in the request that was.
          throw new Error((error as Error).message.split(`${name}: `).at(-1));
        }
      }}
    >
      <input
        name="value"
        aria-label={`New ${name.replaceAll("_", " ")}, such as ${example}`}
        placeholder={example}
        defaultValue={value}
        autocomplete="off"
        ref={takeFocus}
      />
    </Form>
  );
}
