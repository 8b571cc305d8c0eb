import { ERRORS, type ErrorCode, ServerError } from "#core/errors/index";
import type { ConnectionInfo } from "#platform/listener/connection-info";
import type { HttpRequest } from "#platform/listener/http-server";
import type { Authorizer } from "#security/auth/authorizer";
import { NODE_PORT_PAGE_OPERATIONS } from "#security/permissions/node-pages";

/** The response to a client that may not read the metrics. */
export interface ScrapeRefusal {
  readonly status: number;
  readonly text: string;
}

/**
 * Checks the client's token. Returns the refusal, or undefined if the client may read the metrics.
 * @param authorizer undefined until the node has loaded the tokens of its cluster
 */
export async function findScrapeRefusal(
  authorizer: Authorizer | undefined,
  { headers }: HttpRequest,
  connection: ConnectionInfo,
): Promise<ScrapeRefusal | undefined> {
  if (authorizer === undefined) return { status: 503, text: "The node is starting\n" };
  try {
    await authorizer.admit(NODE_PORT_PAGE_OPERATIONS["/metrics"], { headers, connection });
    return undefined;
  } catch (error) {
    if (!(error instanceof ServerError)) throw error;
    const code: ErrorCode = error.code;
    return { status: ERRORS[code].status, text: `${error.message}\n` };
  }
}
