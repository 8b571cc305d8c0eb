/** Requests for bulk operations on invocations. */
import type { Operation, OperationBody, OperationPreview } from "#core/api-types/bulk";
import { request } from "./client.ts";

const PATH = ["stet", "operations"] as const;

/** Previews an operation without changing anything. */
export function previewOperation(body: OperationBody): Promise<OperationPreview> {
  return request(PATH, { method: "POST", json: { ...body, dry_run: true } });
}

export function startOperation(body: OperationBody): Promise<Operation> {
  return request(PATH, { method: "POST", json: body });
}

export function getOperation(id: string, signal: AbortSignal): Promise<Operation> {
  return request([...PATH, id], { signal });
}

export function stopOperation(id: string): Promise<Operation> {
  return request([...PATH, id], { method: "DELETE" });
}
