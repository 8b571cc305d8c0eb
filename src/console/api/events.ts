/** Requests for outgoing events: destinations, rules and dead letters. */

import type {
  DeadLetter,
  DeadLetterList,
  EventDestinationList,
  EventRuleList,
  ResendDeadLettersReply,
  SentTestEvent,
} from "#core/api-types/events";
import { resendAllDeadLetters } from "../model/resend-all.ts";
import { request } from "./client.ts";

const DESTINATIONS = ["stet", "events", "destinations"] as const;
const LETTERS_SHOWN = "10";

export async function getEventSettings(signal: AbortSignal) {
  const [{ destinations }, { rules }] = await Promise.all([
    request<EventDestinationList>(DESTINATIONS, { signal }),
    request<EventRuleList>(["stet", "events", "rules"], { signal }),
  ]);
  return { destinations, rules };
}

/** Returns the oldest few dead letters of a destination. */
export async function listDeadLetters(
  name: string,
  signal: AbortSignal,
): Promise<readonly DeadLetter[]> {
  const options = { query: { limit: LETTERS_SHOWN }, signal };
  const path = [...DESTINATIONS, name, "dead-letters"];
  return (await request<DeadLetterList>(path, options)).dead_letters;
}

export function resendDeadLetters(name: string): Promise<void> {
  const path = [...DESTINATIONS, name, "dead-letters", "resend"];
  return resendAllDeadLetters((before) =>
    request<ResendDeadLettersReply>(path, { method: "POST", json: { before } }),
  );
}

export async function sendTestEvent(name: string): Promise<string> {
  const path = [...DESTINATIONS, name, "test"];
  return (await request<SentTestEvent>(path, { method: "POST" })).event_id;
}
