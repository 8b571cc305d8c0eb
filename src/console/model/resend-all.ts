import type { ResendDeadLettersReply } from "#core/api-types/events";

/** Resends all current dead letters, page by page. */
export async function resendAllDeadLetters(
  resendPage: (before: string | undefined) => Promise<ResendDeadLettersReply>,
): Promise<void> {
  let page: ResendDeadLettersReply | undefined;
  do {
    page = await resendPage(page?.before);
  } while (page.has_more && page.resent + (page.dropped ?? 0) > 0);
  const [first] = page.refused;
  if (first !== undefined) throw new Error(`Some were not sent again: ${first.message}`);
}
