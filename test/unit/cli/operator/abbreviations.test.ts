import { expect, test } from "vitest";

import { expandAbbreviations } from "#cli/operator/abbreviations";
import { createTestProgram } from "./fake-cluster.ts";

const { program } = createTestProgram({});
const expand = (text: string) => expandAbbreviations(program, text.split(" ")).join(" ");

test.each([
  ["part lead pin 0 --node n1", "partitions leadership pin 0 --node n1"],
  ["partition leader show", "partitions leadership show"],
  ["n l", "nodes list"],
  ["clus stat --extra", "cluster status --extra"],
  ["snap create-snapshot", "snapshots create"],
  ["snapshots cr 3", "snapshots create 3"],
  ["b cr", "backup create"],
  ["backups ls", "backup list"],
  ["sn r", "snapshots restore"],
  ["con set --replication 3", "config set --replication 3"],
  ["server --node-name n", "server --node-name n"],
  ["nodes list nodes", "nodes list nodes"],
  ["unknown list", "unknown list"],
  ["serv", "server"],
  ["se --node-name n", "server --node-name n"],
  ["serv list", "services list"],
  ["svc get Orders", "services describe Orders"],
  ["inv ls", "invocations list"],
  ["dp rm dp_1", "deployments remove dp_1"],
  ["-y inv --limit 3 cancel x", "invocations cancel -y --limit 3 x"],
  ["--limit=3 inv list", "invocations list --limit=3"],
  ["help inv list", "invocations list --help"],
  ["inv help", "invocations --help"],
])("%s is %s", (given, expanded) => {
  expect(expand(given)).toBe(expanded);
});

test("what several commands start with is refused, with their names", () => {
  expect(() => expand("nodes set")).toThrow(
    '"set" may be any of: set-worker-state, set-storage-state',
  );
  expect(() => expand("s")).toThrow('"s" may be any of: server, snapshots');
});

test("words after an option stay as they are", () => {
  expect(expand("--help nod")).toBe("--help nod");
  expect(expand("nodes list --json li")).toBe("nodes list --json li");
});
