/** Requests for saved views, which all users share. */
import type { SavedView, SavedViewList } from "#core/api-types/saved-views";
import { request } from "./client.ts";

const PATH = ["stet", "views"] as const;

export async function listViews(signal?: AbortSignal): Promise<readonly SavedView[]> {
  return (await request<SavedViewList>(PATH, signal ? { signal } : {})).views;
}

export function saveView(
  name: string,
  json: { readonly link: string; readonly description: string; readonly replace: boolean },
): Promise<SavedView> {
  return request([...PATH, name], { method: "PUT", json });
}

export function deleteView(name: string): Promise<void> {
  return request([...PATH, name], { method: "DELETE" });
}
