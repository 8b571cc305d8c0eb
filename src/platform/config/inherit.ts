import { Secret } from "#base/secret";
import { MESSAGE_BYTES_MAX } from "#base/size-limits";
import type { ConfigurationNotice } from "./load.ts";
import { type ConfigurationContext, resolveTlsDefaults } from "./own-certificate.ts";
import type { FileValues } from "./schema.ts";
import { CLUSTER_NAME_HEADER } from "./secret-leaf.ts";

/**
 * The deepest nesting of promise combinators (such as `all` and `race`) in an await that every part
 * of the server can traverse.
 */
const AWAITED_FUTURE_DEPTH_MAX = 1_000;

/**
 * Fills unset values from other sections: listeners inherit from the root, and message limits from
 * `[networking]`, which also caps them. Values above a node's hard limits are clamped.
 */
export function inheritSettings(given: FileValues, surroundings: ConfigurationContext): FileValues {
  const nodeName = given["node-name"] ?? surroundings.hostName;
  const values = resolveTlsDefaults({ ...given, "node-name": nodeName }, surroundings);
  const messageBytesMax = Math.min(values.networking["message-size-limit"], MESSAGE_BYTES_MAX);
  const cap = (bytes: number | undefined): number =>
    Math.min(bytes ?? messageBytesMax, messageBytesMax);
  const { invoker } = values.worker;
  const messageLimit = cap(invoker["message-size-limit"]);

  return {
    ...values,
    networking: { ...values.networking, "message-size-limit": messageBytesMax },
    ingress: {
      ...inheritListener(values.ingress, values),
      "request-size-limit": cap(values.ingress["request-size-limit"]),
    },
    admin: inheritListener(values.admin, values),
    worker: {
      ...values.worker,
      invoker: {
        ...invoker,
        "message-size-limit": messageLimit,
        "max-awaited-future-depth": Math.min(
          invoker["max-awaited-future-depth"],
          AWAITED_FUTURE_DEPTH_MAX,
        ),
        "eager-state-size-limit": Math.min(
          invoker["eager-state-size-limit"] ?? messageLimit,
          messageLimit,
        ),
        "per-invocation-memory-limit": invoker["per-invocation-memory-limit"] ?? messageLimit,
        "additional-request-headers": invoker["additional-request-headers"] ?? {
          [CLUSTER_NAME_HEADER]: new Secret(values["cluster-name"], values["cluster-name"]),
        },
      },
    },
    raft: {
      ...values.raft,
      "max-append-bytes": cap(values.raft["max-append-bytes"]),
      "max-uncommitted-bytes":
        values.raft["max-uncommitted-bytes"] ?? values.worker["self-proposal-queue-memory-limit"],
    },
  };
}

/**
 * Returns a warning for each value above a node's hard limit, naming the value that applies
 * instead.
 */
export function noticesOfClampedValues(values: FileValues): ConfigurationNotice[] {
  const bytes = values.networking["message-size-limit"];
  const depth = values.worker.invoker["max-awaited-future-depth"];
  const cuts = [
    ["networking.message-size-limit", bytes, MESSAGE_BYTES_MAX],
    ["worker.invoker.max-awaited-future-depth", depth, AWAITED_FUTURE_DEPTH_MAX],
  ] as const;
  return cuts
    .filter(([, value, max]) => value > max)
    .map(([key, value, max]) => ({
      level: "warn",
      key,
      message: `"${key}" is ${value}, above the most that a node can do: ${max} holds`,
    }));
}

/** Keys of listeners that `[ingress]` and `[admin]` take from the root section. */
export const INHERITED_LISTENER_KEYS = [
  "bind-ip",
  "listen-mode",
  "use-random-ports",
  "advertised-host",
] as const;

function inheritListener<Section extends FileValues["ingress"] | FileValues["admin"]>(
  section: Section,
  root: FileValues,
): Section {
  const inherited = INHERITED_LISTENER_KEYS.filter((key) => section[key] === undefined).map(
    (key) => [key, root[key]],
  );
  const present = inherited.filter(([, value]) => value !== undefined);
  // The cast is safe: the section and the root have the same listener keys and types, from
  // `listenerShape`.
  return { ...section, ...(Object.fromEntries(present) as Partial<Section>) };
}
