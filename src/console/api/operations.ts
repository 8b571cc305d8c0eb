/** Requests for bulk operations on invocations. */
import type {
  BulkOperationBody,
  BulkOperationPreview,
  BulkOperationStatus,
} from "#core/api-types/bulk";
import { request } from "./client.ts";

const PATH = ["stet", "operations"] as const;

/** Previews an operation without changing anything. */
export function previewOperation(body: BulkOperationBody): Promise<BulkOperationPreview> {
  return request(PATH, { method: "POST", json: { ...body, dry_run: true } });
}

export function startOperation(body: BulkOperationBody): Promise<BulkOperationStatus> {
  return request(PATH, { method: "POST", json: body });
}

export function getOperation(id: string, signal: AbortSignal): Promise<BulkOperationStatus> {
  return request([...PATH, id], { signal });
}

export function stopOperation(id: string): Promise<BulkOperationStatus> {
  return request([...PATH, id], { method: "DELETE" });
}
