import { useSignal } from "@preact/signals";
import { useRef } from "preact/hooks";
import { isJson } from "#base/json-text";
import type { InvocationView } from "#core/api-types/views";
import { ENDED_STATES } from "#core/filter-words/index";
import { getIngressAddress } from "../../api/calls.ts";
import { getPayload } from "../../api/run.ts";
import { copyText } from "../../frame/copy.ts";
import { linkTo } from "../../frame/router.ts";
import { type PrintableCall, printCurl, printTypeScript } from "../../model/print-call.ts";

/**
 * An input of more bytes than this is not inlined in the copied command, which reads it from a file
 * instead.
 */
const INPUT_BYTES_MAX = 20_000;

/**
 * A menu that copies a run's call as a shell command or as code, or shows the whole run as text.
 */
export function CopyAsMenu({ run }: { readonly run: InvocationView }) {
  const menu = useRef<HTMLDetailsElement>(null);
  const said = useSignal("");
  const copy = async (name: string, print: () => Promise<string> | string): Promise<void> => {
    try {
      await copyText(await print());
      said.value = `Copied for ${name}`;
    } catch (error) {
      said.value = (error as Error).message;
    }
    menu.current?.removeAttribute("open");
  };
  const ways = [
    { name: "curl", print: async () => printCurl(await readCall(run)) },
    { name: "stet", print: () => commandFor(run) },
    { name: "TypeScript", print: async () => printTypeScript(await readCall(run)) },
  ];
  return (
    <span class="deed">
      <details
        class="menu"
        ref={menu}
        onKeyDown={(event) => {
          if (event.key !== "Escape") return;
          event.stopPropagation();
          event.currentTarget.removeAttribute("open");
        }}
      >
        <summary>Copy as</summary>
        <div>
          {ways.map(({ name, print }) => (
            <button key={name} type="button" class="plain" onClick={() => void copy(name, print)}>
              {name}
            </button>
          ))}
          <a href={linkTo(["invocations", run.id], { plain: "yes" })}>text</a>
        </div>
      </details>
      <span class="soft users" role="status">
        {said.value}
      </span>
    </span>
  );
}

async function readCall(run: InvocationView): Promise<PrintableCall> {
  const [ingress, bytes] = await Promise.all([
    getIngressAddress(),
    getPayload(run.id, 0, "result"),
  ]);
  const text = textOf(bytes);
  const file = `${run.id}-0-result.${text === undefined ? "bin" : isJson(text) ? "json" : "txt"}`;
  return { ...run, ingress, file, input: bytes.length > INPUT_BYTES_MAX ? undefined : text };
}

function textOf(bytes: Uint8Array): string | undefined {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    return undefined;
  }
}

/** Returns the CLI command that restarts an ended run, or describes an unfinished one. */
function commandFor({ id, state, service_type }: InvocationView): string {
  const again = service_type === "workflow" ? "rerun" : "restart-as-new";
  return `stet invocations ${ENDED_STATES.includes(state) ? again : "describe"} ${id}`;
}
