import type { ComponentChildren } from "preact";
import type { ServiceReply } from "#core/api-types/registry";
import { callHandler, getIngressAddress } from "../../api/calls.ts";
import { listServices } from "../../api/services.ts";
import { useResource } from "../../frame/resource.ts";
import { ADMIN_API_BASE_URL, linkTo } from "../../frame/router.ts";
import { exampleJsonOfSchema } from "../../model/example-of.ts";
import { counted } from "../../model/format.ts";
import { printCurl } from "../../model/print-call.ts";
import { ActionButton } from "../../parts/action-button.tsx";
import { Command } from "../../parts/command.tsx";
import { StateIcon } from "../../parts/state-icon.tsx";

const EVERY_MS = 1_000;
const REGISTER = "stet deployments register http://localhost:9080";

/**
 * The start page of a node without runs: guides the user to the first call, and ticks off each
 * step.
 */
export function GettingStartedGuide({ children }: { readonly children?: ComponentChildren }) {
  const services = useResource("services", listServices, () => EVERY_MS).state.value.value;
  const ingress = useResource("ingress", getIngressAddress).state.value.value;
  const call = services && firstCallOf(services);
  const hasServices = (services?.length ?? 0) > 0;
  return (
    <div class="first">
      <h1>{hasServices ? "Ready for the first call." : "Stet is running. Nothing has run yet."}</h1>
      <p class="lead">This page comes alive when the first call arrives.</p>
      {children}
      {services !== undefined && (
        <ol class="sheet">
          <li>
            <StateIcon state={hasServices ? "succeeded" : "running"} />
            <h2>Register your handlers</h2>
            {hasServices ? (
              <p>
                <a href={linkTo(["services"])}>{counted(services.length, "service")}</a> registered.
              </p>
            ) : (
              <>
                <p>
                  Start your service, then tell Stet its address, here or on{" "}
                  <a href={linkTo(["deployments"])}>Deployments</a>. No service yet?{" "}
                  <code>stet new</code> writes one.
                </p>
                <Command text={`${REGISTER} --admin ${ADMIN_API_BASE_URL.href.slice(0, -1)}`} />
              </>
            )}
          </li>
          <li>
            <StateIcon state={hasServices ? "running" : "waiting"} />
            <h2>Call one</h2>
            {call === undefined && <p>For example, the handler greet of a service Greeter:</p>}
            {ingress !== undefined && (
              <Command
                text={printCurl({ ...(call ?? GREETING), ingress, scope: null, file: "input" })}
              />
            )}
            {call !== undefined && (
              <p class="buttons">
                <ActionButton name="Send this call" run={() => send(call)} />
                <a href={linkTo(["services", call.service])}>or choose another input</a>
              </p>
            )}
          </li>
        </ol>
      )}
    </div>
  );
}

const GREETING = { service: "Greeter", key: null, handler: "greet", input: '"Ada"' };

/** Returns an example call of a public handler, preferring services without keys. */
function firstCallOf(services: readonly ServiceReply[]) {
  const [found] = services
    .toSorted((left, right) => Number(left.ty !== "Service") - Number(right.ty !== "Service"))
    .flatMap((service) => service.handlers.map((handler) => ({ service, handler })))
    .filter(({ handler }) => handler.public);
  if (found === undefined) return undefined;
  const { service, handler } = found;
  const example = exampleJsonOfSchema(handler.input_json_schema) || GREETING.input;
  return {
    service: service.name,
    key: service.ty === "Service" ? null : "first",
    handler: handler.name,
    input: handler.input_description === "none" ? "" : example,
  };
}

function send({ key, input, ...target }: NonNullable<ReturnType<typeof firstCallOf>>) {
  const given = input === "" ? {} : { input: JSON.parse(input) as unknown };
  return callHandler({ ...target, ...(key === null ? {} : { key }), ...given });
}
