/** The code of `docs/failures.md`. Its recipe for Sentry is in `../mount/apps/failing-app.js`. */
import { AsyncLocalStorage } from "node:async_hooks";
import * as stet from "#libraries/handlers/index";

interface Database {
  transaction(body: (transaction: object) => Promise<unknown>): Promise<unknown>;
  markFailed(id: string, message: string): void;
}

export function defineWebhooks(db: Database, post: (id: string) => void) {
  const webhooks = stet.service({
    name: "Webhooks",
    scope: "none",
    retry: { maxAttempts: 3 },
    handlers: {
      deliver: stet.handler(
        {
          onFailure: (context, id: string, failure) =>
            context.step("mark", () => db.markFailed(id, failure.message)),
        },
        async (context, id: string) => context.step("post", () => post(id)),
      ),
    },
  });
  return webhooks;
}

export function defineMiddleware(db: Database) {
  const transactions = new AsyncLocalStorage();
  const options: stet.JobOptions = {
    aroundStep: (next) => db.transaction((transaction) => transactions.run(transaction, next)),
  };
  return { transactions, options };
}
