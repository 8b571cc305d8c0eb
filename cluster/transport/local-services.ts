import { assert, assertPresent } from "#base/assert";
import { ClusterError } from "#base/cluster-error";
import {
  NODE_RPC_SERVICES,
  type NodeRpcService,
  type NodeRpcServiceName,
} from "#base/service-table";
import { type Caller, callerAuthorizationError } from "./callers.ts";
import type { LinkSecurity } from "./link-security.ts";
import type { IncomingCall, NodeCallHandler } from "./node-calls.ts";
import type { ToolCallAuditor } from "./tool-call-auditor.ts";
import { readToolRequest } from "./tool-request.ts";

interface ServiceAndCaller {
  readonly service: string;
  readonly caller: Caller;
}

interface Registered {
  readonly service: NodeRpcService;
  readonly handler: NodeCallHandler;
}

/**
 * The services that this node offers to other nodes and to tools. It checks a caller's kind and
 * role before it runs a handler.
 */
export class LocalServices {
  readonly #registered = new Map<string, Registered>();
  /** Records the requests of operator tools, such as the CLI, in the audit log. */
  witness: ToolCallAuditor | undefined;
  readonly #security: Pick<LinkSecurity, "refusalOf"> | undefined;

  /**
   * Takes `security` as a parameter, so that roles are enforced from the first call on. The audit
   * hook (`witness`) is set later, once the audit log is open.
   */
  constructor(security?: Pick<LinkSecurity, "refusalOf">) {
    this.#security = security;
  }

  register(name: NodeRpcServiceName, handler: NodeCallHandler): void {
    assert(!this.#registered.has(name), "a service has one handler per node");
    const service = assertPresent(NODE_RPC_SERVICES.get(name), "a service has a row in the table");
    this.#registered.set(name, { service, handler });
  }

  /**
   * Runs the handler of a service for a caller that may use it.
   *
   * Rejects with `SERVICE_UNKNOWN`, `CALLER_REFUSED`, `INVALID_REQUEST`, or as the handler does.
   */
  run(target: ServiceAndCaller, payload: Uint8Array, call: IncomingCall): Promise<Uint8Array> {
    // An async function would wrap the handler's promise in another, for every forwarded call.
    try {
      return this.#start(target, payload, call);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #start(
    { service: name, caller }: ServiceAndCaller,
    payload: Uint8Array,
    call: IncomingCall,
  ): Promise<Uint8Array> {
    const registered = this.#registered.get(name);
    if (registered === undefined) {
      throw new ClusterError("SERVICE_UNKNOWN", `This node has no service "${name}"`, {
        details: { service: name },
      });
    }
    const { service: operation, handler } = registered;
    const { connection } = caller;
    const refusal =
      callerAuthorizationError(operation, caller) ?? this.#checkRole(operation, caller, payload);
    if (refusal !== undefined) {
      this.witness?.refused({ operation, connection });
      throw refusal;
    }
    if (operation.callers === "members") return handler(payload, caller.nodeId, call);
    const run = () => handler(payload, caller.nodeId, call);
    const request = readToolRequest(operation, payload);
    // Do not audit requests from cluster members: they only forward requests that their admin API
    // has already audited.
    const isOfTool = operation.callers === "tools" && caller.kind !== "members";
    if (!isOfTool || this.witness === undefined) return run();
    return this.witness.carryOut({ operation, connection, request }, run);
  }

  #checkRole(
    operation: NodeRpcService,
    caller: Caller,
    payload: Uint8Array,
  ): ClusterError | undefined {
    if (caller.kind === "members") return undefined;
    const reason = this.#security?.refusalOf(operation, caller.connection);
    if (reason === undefined) return undefined;
    // Any role may send a dry run of `cluster.provision`, because every CLI command uses it to find
    // a cluster member.
    const isProbe =
      operation.name === "cluster.provision" &&
      readToolRequest(operation, payload)["isDryRun"] === true;
    if (isProbe) return undefined;
    return new ClusterError("CALLER_REFUSED", reason, { details: { service: operation.name } });
  }
}
