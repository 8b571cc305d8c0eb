/**
 * Computes the limit, cost and call group of a restarted invocation that has a new input, or whose
 * restart is requested with a token restricted to some keys.
 */
import { ServerError } from "#core/errors/index";
import { type CallFlow, decodeInput } from "#core/model/index";
import { coversTenant, tenantWithoutScope } from "#core/model/security/tenant";
import { formatAllows } from "#core/records/formats";
import { journalWithInput } from "#core/state-machine/given-results";
import type { PartitionState } from "#core/state-machine/index";
import { buildRetentionAndFlow } from "#runtime/calls/build-call";
import { findHandler } from "#runtime/calls/handler-cache";
import type { SchemaView } from "#runtime/schema/index";
import type { Encryption } from "#security/encryption/index";
import type { PartitionRequest } from "../client.ts";

interface RerunSources {
  readonly schema: SchemaView;
  readonly encryption?: Encryption | undefined;
  readonly format: number;
}

type Restart = Extract<PartitionRequest, { readonly kind: "restart-invocation" }>;

/**
 * Returns the rerun's limit, cost, group and tenant, or undefined if it keeps those of the ended
 * invocation. A tenant that supplies an input or a step's result confines a backend's call too.
 *
 * @throws ServerError `INVALID_ARGUMENT` if a call with the new input would be refused, and
 *   `ROLE_INSUFFICIENT` if the call is of a tenant outside the token
 */
export function findRerunFlowControl(
  state: PartitionState,
  request: Restart,
  sources: RerunSources,
): CallFlow | undefined {
  const hasChosen = request.isOfTenant && (request.input ?? request.given) !== undefined;
  if (!hasChosen || !formatAllows(sources.format, "tenant-calls"))
    return readRerunFlow(state, request, sources);
  const metadata = state.invocations.get(request.invocationId)?.metadata;
  if (metadata === undefined) return undefined;
  const { scope } = metadata.target;
  const ofToken = scope ?? tenantWithoutScope(request.tokenLimits?.keys);
  const tenant = scope ?? (metadata.flow?.tenant || ofToken);
  if (!coversTenant(ofToken, tenant)) {
    const text =
      "This call reaches more than your token, so you cannot give it an input or a result";
    throw new ServerError("ROLE_INSUFFICIENT", text);
  }
  const flow = readRerunFlow(state, { ...request, tenant }, sources);
  return { cost: [], ...(flow ?? metadata.flow), tenant };
}

function readRerunFlow(
  state: PartitionState,
  request: Restart & { readonly tenant?: string },
  { schema, encryption, format }: RerunSources,
): CallFlow | undefined {
  const { tokenLimits } = request;
  if (!formatAllows(format, "limited-reruns")) return undefined;
  if (request.input === undefined && tokenLimits === undefined) return undefined;
  const status = state.invocations.get(request.invocationId);
  if (status?.kind !== "completed" || status.journalLength === 0) return undefined;
  const { target, limitKey, flow: before } = status.metadata;
  if (request.input === undefined && before?.group === undefined) return undefined;
  const entry = findHandler(schema, target);
  const [input] = journalWithInput(
    state.journals.select(request.invocationId, { end: 1 }),
    request,
  );
  if (entry === undefined || input === undefined) return undefined;
  const contents = decodeInput((encryption?.decryptor.entry(input) ?? input).body);
  const owner = { user: before?.user, tenant: request.tenant ?? before?.tenant };
  const call = { wayIn: "rerun", target, limitKey, tokenLimits, ...owner, ...contents } as const;
  const { flow, problem } = buildRetentionAndFlow(entry, call, { hasIdempotencyKey: false });
  if (request.input === undefined) return before && { ...before, group: flow?.group };
  if (problem !== undefined) throw new ServerError("INVALID_ARGUMENT", problem);
  if (flow === undefined && before === undefined) return undefined;
  // If the new input sets no priority, keep that of the original call, which its calling handler
  // may have set.
  return { cost: [], ...flow, priority: flow?.priority ?? before?.priority };
}
