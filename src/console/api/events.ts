/** Destinations of outgoing events, as `/stet/events` answers them. */
import { request } from "./client.ts";

export interface Destination {
  readonly name: string;
  /** The object whose runs are its events. */
  readonly service: string;
  readonly origin?: string;
  readonly kafka?: { readonly cluster: string; readonly topic: string };
  readonly concurrency: number;
  readonly retry_for: string;
  readonly retention: string;
}

export interface EventRule {
  readonly name: string;
  readonly destination: string;
  readonly service: string;
  readonly handler: string;
  readonly on: readonly string[];
}

export interface DeadLetter {
  readonly id: string;
  readonly key: string;
  readonly failed_at: string;
  readonly error?: string;
}

interface Resent {
  readonly refused: readonly { readonly message: string }[];
  readonly resent: number;
  readonly dropped: number;
  readonly before: string;
  readonly has_more: boolean;
}

const DESTINATIONS = ["stet", "events", "destinations"] as const;
const LETTERS_SHOWN = "10";

export async function getEventSettings(signal: AbortSignal) {
  const [{ destinations }, { rules }] = await Promise.all([
    request<{ destinations: Destination[] }>(DESTINATIONS, { signal }),
    request<{ rules: EventRule[] }>(["stet", "events", "rules"], { signal }),
  ]);
  return { destinations, rules };
}

/** The oldest few. */
export async function listDeadLetters(name: string, signal: AbortSignal): Promise<DeadLetter[]> {
  const options = { query: { limit: LETTERS_SHOWN }, signal };
  const path = [...DESTINATIONS, name, "dead-letters"];
  return (await request<{ dead_letters: DeadLetter[] }>(path, options)).dead_letters;
}

/** All that there are now, a page after the other. */
export async function resendDeadLetters(name: string): Promise<void> {
  const path = [...DESTINATIONS, name, "dead-letters", "resend"];
  let page: Resent | undefined;
  do {
    page = await request<Resent>(path, { method: "POST", json: { before: page?.before } });
  } while (page.has_more && page.resent + page.dropped > 0);
  const [first] = page.refused;
  if (first !== undefined) throw new Error(`Some were not sent again: ${first.message}`);
}

export async function sendTestEvent(name: string): Promise<string> {
  const path = [...DESTINATIONS, name, "test"];
  return (await request<{ event_id: string }>(path, { method: "POST" })).event_id;
}
