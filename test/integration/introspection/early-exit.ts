// Ends its process, with code 7, before the query thread has answered, or even loaded.
import process from "node:process";
import { QueryThread } from "../../../src/introspection/queries/query-thread.ts";

const thread = new QueryThread({
  url: new URL("./slow-worker.ts", import.meta.url),
  settings: {
    serverVersion: "1",
    memoryBytesMax: 1,
    queryTimeoutMs: 1,
    folder: undefined,
    searchesPayloads: true,
    isFirst: true,
    isSecret: false,
    memoryRowsMax: 0,
  },
  onMessage: () => {},
  onEnd: () => {},
});
const question = { questionId: 1, question: { kind: "summary" }, askedAtMs: 0 } as const;
thread.post(
  process.argv[2] === "prepare" ? { kind: "prepare" } : { kind: "question", ...question },
);
process.exit(7);
