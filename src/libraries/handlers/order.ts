/** Keeps for a call of an older order what the library of that order has written and thrown. */
import type { Context } from "@restatedev/restate-sdk/fetch";
import { ORDER, ORDER_HEADER } from "#core/model/library-order";
import { refuseUnknown, unknownOf } from "#libraries/client/options";
import { isMock } from "./sdk-internals.ts";

/**
 * Paths, amounts and results are in the journal, and a handler may have put an error's text there.
 * So a call keeps the form it began with. A mocked context may have no headers.
 */
export function hasNewestOrder(context: Context): boolean {
  return context.request().headers?.get(ORDER_HEADER) === ORDER;
}

/** @throws TypeError if an option of one of the context's methods is unknown */
export function refuseUnknownIn(context: Context, options: object, owner: string, known: string) {
  const [name] = unknownOf(options, known);
  if (name === undefined) return;
  if (isMock(context) || hasNewestOrder(context)) refuseUnknown(options, owner, known);
  throw new TypeError(`${owner} has no option "${name}"`);
}
