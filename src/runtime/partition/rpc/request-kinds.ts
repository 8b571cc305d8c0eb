/** A table of the properties of each request kind. A new kind does not compile without its row. */

import { ServerError } from "#core/errors/index";
import type { IfHasUserContents, InvocationId } from "#core/model/index";
import { type FormatFeature, formatAllows } from "#core/records/formats";
import type { PartitionStore } from "#runtime/partition-store/index";
import type { Encryption } from "#security/encryption/index";
import type { RestrictedTarget } from "#security/permissions/token-restrictions";
import type { PartitionRequest } from "../client.ts";
import type { LoggedRequest } from "./build-command.ts";
import { encryptImport } from "./encrypt-import.ts";
import {
  encryptCall,
  encryptOperatorValues,
  encryptPromiseResult,
  encryptSchedule,
  encryptSignal,
  encryptStatePatch,
} from "./encrypt-request.ts";
import { encryptStreamWrites } from "./encrypt-streams.ts";

type Encrypt<Of> = (
  request: Of,
  encryption: Encryption,
  store: Pick<PartitionStore, "readStored">,
) => LoggedRequest | Promise<LoggedRequest>;

/**
 * A storage format feature that a request needs, and its description for the error message if the
 * cluster lacks it.
 */
type Need = readonly [feature: FormatFeature, what: string];

/**
 * The subject of a request, against which a token's restrictions are checked: a call target, an
 * invocation, or the whole cluster. Restricted tokens may not make requests to the whole cluster.
 */
export type RequestAccessSubject =
  RestrictedTarget | { readonly invocationId: InvocationId } | "cluster";

interface RequestKind<Of> {
  /** Encrypts the user data in the request. `"none"` if the request carries no user data. */
  readonly contents: IfHasUserContents<Of, Encrypt<Of>, "none">;
  /**
   * Returns the storage format feature that a request needs because earlier versions would not
   * fully understand it. `"first"` means that all versions understand the request. `"leader"` means
   * that the leader checks the format while building the command, and refuses with a specific
   * reply.
   */
  readonly format: ((request: Of) => Need | undefined) | "first" | "leader";
  /** Returns the ids to validate before a request from another node goes into the log. */
  ids(request: Of): readonly InvocationId[];
  owner(request: Of): RequestAccessSubject;
  /**
   * True if a paused cluster refuses the request, because it calls, signals or waits for a handler.
   */
  readonly isHeld: boolean;
  /**
   * Returns true if the request can be retried without a deduplication id. Other requests could
   * take effect twice.
   */
  isRepeatable(request: Of): boolean;
}

type Named = { readonly invocationId: InvocationId };

const [yes, no] = [() => true, () => false];
const needs = (feature: FormatFeature, what: string) => (): Need => [feature, what];

const OF_INVOCATION = {
  ids: ({ invocationId }: Named) => [invocationId],
  owner: ({ invocationId }: Named) => ({ invocationId }),
};
const OF_CLUSTER = { ids: () => [], owner: () => "cluster" as const, isHeld: false };
const CHANGE = { ...OF_INVOCATION, isHeld: false, isRepeatable: no };
const PLAIN_CHANGE = { ...CHANGE, contents: "none", format: "first" } as const;

const PROMISES = needs("outside-promises", "Promises can be used from outside");
const SUBSCRIPTIONS = needs("subscriptions", "Subscriptions can be used");
const CHANGE_FEED = needs("change-feed", "The change feed can be used");
const LINKS: Need = ["streams", "Signed links can be used"];
const CLEARED_PROMISES: Need = ["cleared-promises", "Promises without a run can be removed"];
const BY_HAND: Need = ["given-results", "Inputs and results can be entered by hand"];
const CHECKED_RERUN: Need = ["checked-reruns", "A rerun can check the state at its start"];
const UNDER_KEY: Need = ["reruns-under-key", "A call can run again under its key"];

type RequestOf<Kind> = Extract<PartitionRequest, { readonly kind: Kind }>;

const REQUEST_KINDS: { readonly [Kind in PartitionRequest["kind"]]: RequestKind<RequestOf<Kind>> } =
  {
    "append-invocation": {
      contents: encryptCall,
      format: "first",
      ids: ({ request }) => [request.id],
      owner: ({ request }) => request.target,
      isHeld: true,
      isRepeatable: ({ fresh }) => fresh,
    },
    ingest: {
      ...OF_CLUSTER,
      contents: (request, encryption) => {
        return { ...request, calls: request.calls.map((call) => encryptCall(call, encryption)) };
      },
      format: SUBSCRIPTIONS,
      ids: ({ calls }) => calls.map(({ request }) => request.id),
      isRepeatable: no,
    },
    "list-producers": { ...OF_CLUSTER, contents: "none", format: SUBSCRIPTIONS, isRepeatable: no },
    "write-streams": {
      ...OF_CLUSTER,
      contents: encryptStreamWrites,
      format: needs("streams", "Streams can be used"),
      ids: ({ writes }) => writes.map(({ id }) => id),
      isRepeatable: yes,
    },
    "attempt-event": {
      ...OF_CLUSTER,
      // The node that forwards the report has encrypted it.
      contents: (request) => request,
      format: needs("carried-attempts", "Attempts can outlive their leader"),
      ids: ({ invocationId }) => [invocationId],
      isRepeatable: yes,
    },
    "import-rows": {
      ...OF_CLUSTER,
      contents: encryptImport,
      format: needs("import", "An import can begin"),
      ids: ({ rows }) => rows.flatMap((row) => ("id" in row ? row.id : [])),
      isRepeatable: yes,
    },
    "attach-invocation": { ...PLAIN_CHANGE, isHeld: true, isRepeatable: yes },
    "get-invocation-output": { ...PLAIN_CHANGE, isRepeatable: yes },
    "append-signal": {
      ...CHANGE,
      contents: encryptSignal,
      format: ({ ifOpen, rerunTag }) => {
        if (rerunTag !== undefined) return UNDER_KEY;
        return ifOpen ? LINKS : undefined;
      },
      isHeld: true,
    },
    "cancel-invocation": PLAIN_CHANGE,
    "kill-invocation": PLAIN_CHANGE,
    "pause-invocation": PLAIN_CHANGE,
    "purge-invocation": PLAIN_CHANGE,
    "purge-journal": PLAIN_CHANGE,
    "resume-invocation": {
      ...CHANGE,
      contents: encryptOperatorValues,
      format: ({ given }) => given && BY_HAND,
    },
    "restart-invocation": {
      ...CHANGE,
      contents: encryptOperatorValues,
      format: ({ keepsKey, checksState, given, input }) => {
        if (keepsKey === true) return UNDER_KEY;
        return checksState === true ? CHECKED_RERUN : (given ?? input) && BY_HAND;
      },
    },
    "peek-promise": {
      ...PLAIN_CHANGE,
      format: PROMISES,
      owner: ({ instance }) => instance,
      isRepeatable: yes,
    },
    "complete-promise": {
      ...CHANGE,
      contents: encryptPromiseResult,
      format: ({ ifOpen }) => (ifOpen ? LINKS : PROMISES()),
      owner: ({ instance }) => instance,
      isHeld: true,
    },
    "patch-state": {
      ...CHANGE,
      contents: encryptStatePatch,
      format: ({ promisesOf }) => (promisesOf === undefined ? undefined : CLEARED_PROMISES),
      ids: ({ promisesOf }) => (promisesOf === undefined ? [] : [promisesOf]),
      owner: (request) => request,
    },
    // For access checks, schedule requests count as requests to the whole cluster, since a
    // schedule's name does not reveal which service it calls.
    "put-schedule": {
      ...OF_CLUSTER,
      contents: encryptSchedule,
      format: "leader",
      isRepeatable: no,
    },
    "change-schedule": {
      ...OF_CLUSTER,
      contents: "none",
      format: "leader",
      ids: ({ scheduleId }) => [scheduleId],
      isRepeatable: no,
    },
    "change-level": {
      ...OF_CLUSTER,
      contents: "none",
      format: needs("isolated-failures", "Levels can be opened, and budget given back,"),
      isRepeatable: no,
    },
    "configure-changes": { ...OF_CLUSTER, contents: "none", format: CHANGE_FEED, isRepeatable: no },
    "move-change-sink": { ...OF_CLUSTER, contents: "none", format: CHANGE_FEED, isRepeatable: no },
    "append-audit": {
      ...OF_CLUSTER,
      contents: "none",
      format: needs("audit-log", "The audit log begins"),
      isRepeatable: yes,
    },
  };

interface AnyKind extends Omit<RequestKind<PartitionRequest>, "contents"> {
  readonly contents: Encrypt<PartitionRequest> | "none";
}

export function traitsOfRequest({ kind }: PartitionRequest): AnyKind {
  return REQUEST_KINDS[kind] as AnyKind;
}

/**
 * Returns the request with its user data encrypted.
 * @throws ServerError `KEY_DESTROYED`
 */
export const encryptRequest: Encrypt<LoggedRequest> = (request, encryption, store) => {
  const { contents } = traitsOfRequest(request);
  return contents === "none" ? request : contents(request, encryption, store);
};

/**
 * Checks that the cluster's storage format supports a request.
 *
 * @throws ServerError `UPGRADE_UNFINISHED`
 */
export function requireFormatForRequest(request: PartitionRequest, released: number): void {
  const { format } = traitsOfRequest(request);
  const need = typeof format === "string" ? undefined : format(request);
  if (need === undefined || formatAllows(released, need[0])) return;
  throw new ServerError("UPGRADE_UNFINISHED", `${need[1]} after "stet cluster finish-upgrade"`);
}
