// Serves the handlers with payloads of real sizes, as a process: `node real-work.ts PORT`.
import * as restate from "@restatedev/restate-sdk";
import { jsonPayloads } from "#fixtures/real-work/payloads";
import type { TextRecord } from "#fixtures/real-work/records";
import { realWorkServices } from "#fixtures/real-work/services";
import { LARGE_SESSIONS, serveSdk } from "./serve-sdk.ts";
import { countArrival } from "./services.ts";

/** Asks a mailbox to send messages to another one, numbered from `first`. */
export interface Mailing {
  readonly to: string;
  readonly first: number;
  readonly count: number;
  readonly bytes: number;
}

interface Message {
  readonly number: number;
  readonly records: TextRecord[];
  readonly checksum: number;
}

/** The clients have other seeds, so that no step repeats its input. */
const SEED = 1_000;

const { checksum } = jsonPayloads(SEED);
let nextNumber = 0;

const mailbox = restate.object({
  name: "Mailbox",
  handlers: {
    post: async (context: restate.ObjectContext, { to, first, count, bytes }: Mailing) => {
      for (let number = first; number < first + count; number++) {
        const records = jsonPayloads(number).next(bytes);
        const message = { number, records, checksum: checksum(records) };
        context.objectSendClient(mailbox, to).receive(message);
      }
    },
    /** A message counts only if it is intact and in order. */
    receive: async (_: restate.ObjectContext, message: Message) => {
      if (message.number !== nextNumber || checksum(message.records) !== message.checksum) return;
      nextNumber += 1;
      countArrival();
    },
  },
});

serveSdk([...realWorkServices(SEED), mailbox], LARGE_SESSIONS);
