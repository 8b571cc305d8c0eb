/** Requests that create or change invocations. */

import type { VersionReply } from "#core/api-types/server";
import type {
  CallAcceptedReply,
  CallBody,
  CompleteStepBody,
  InvocationView,
  RerunBody,
  RerunReply,
} from "#core/api-types/views";
import { request } from "./client.ts";

/** Starts an invocation, and resolves once it is durable, without waiting for its result. */
export function callHandler(body: CallBody): Promise<CallAcceptedReply> {
  return request(["stet", "invocations"], { method: "POST", json: body });
}

/**
 * Manually resolves or rejects something that an invocation is waiting for, such as an awakeable or
 * a promise.
 */
export function completeInvocationWait(id: string, body: CompleteStepBody): Promise<unknown> {
  return request(["stet", "invocations", id, "complete"], { method: "POST", json: body });
}

export type InvocationAction = "cancel" | "kill" | "pause" | "resume" | "purge";

export function changeInvocation(id: string, change: InvocationAction): Promise<unknown> {
  return request(["invocations", id, change], { method: "PATCH" });
}

/**
 * Moves an unfinished invocation to another deployment, and resumes it there.
 *
 * @param deployment the deployment's id, or `latest`
 */
export async function moveToDeployment(
  deployment: string,
  { id, state }: InvocationView,
): Promise<unknown> {
  const move = () =>
    request(["invocations", id, "resume"], { method: "PATCH", query: { deployment } });
  if (state === "paused") return move();
  await changeInvocation(id, "pause");
  return move().catch(async (error: unknown) => {
    // If the move to the other deployment is refused, undo the pause.
    await changeInvocation(id, "resume");
    throw error;
  });
}

/** Runs a completed invocation again, and resolves with the id of the new invocation. */
export async function rerunInvocation(id: string, json: RerunBody): Promise<string> {
  return (await request<RerunReply>(["stet", "invocations", id, "rerun"], { method: "POST", json }))
    .id;
}

/** Returns the address of the ingress. */
export async function getIngressAddress(): Promise<string> {
  return (await getVersion()).ingress_endpoint;
}

export function getVersion(): Promise<Required<VersionReply>> {
  return request(["version"]);
}
