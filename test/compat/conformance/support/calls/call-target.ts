/** Whom a path of HTTP calls, for clients that name it in another way. */

import { NotThisWay } from "../way.ts";

/** A call without its input. */
export interface CallTarget {
  readonly service: string;
  readonly handler: string;
  readonly key: string | undefined;
  readonly scope: string | undefined;
  readonly isSend: boolean;
  readonly delay: string | undefined;
}

const ROUTE = /^restate\/(?:scope\/([^/]+)\/)?(call|send)\/(.*)$/;

/** Reads `Obj/key/handler`, `Svc/handler/send?delay=1s`, or `/restate/scope/s/call/Svc/handler`. */
export function readTarget(target: string): CallTarget {
  const [path = "", query = ""] = target.replace(/^\//, "").split("?");
  const [, scope, verb, rest] = ROUTE.exec(path) ?? [];
  const segments = (rest ?? path).split("/").map(decodeURIComponent);
  const isSend = verb === undefined ? segments.length > 2 && segments.at(-1) === "send" : false;
  if (isSend) segments.pop();
  const [service = "", ...others] = segments;
  const handler = others.pop();
  if (handler === undefined || others.length > 1) {
    throw new NotThisWay(`${target} is a path of HTTP alone`);
  }
  return {
    service,
    handler,
    key: others[0],
    scope: scope === undefined ? undefined : decodeURIComponent(scope),
    isSend: isSend || verb === "send",
    delay: new URLSearchParams(query).get("delay") ?? undefined,
  };
}
