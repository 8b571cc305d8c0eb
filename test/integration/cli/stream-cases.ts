/** What operators see of streams, on the node of another file, which serves `chat`. */
import { describe, expect, test } from "vitest";
import type { StreamDetails, StreamList, StreamMessagePage } from "#core/api-types/streams";
import { openAnswer, postJson, sendToChat } from "#fixtures/chat-service";
import { eventually } from "#fixtures/eventually";
import type { NodeProcess } from "#fixtures/node-process";
import { runCommand } from "../../unit/cli/operator/fake-cluster.ts";

type Options = Parameters<typeof runCommand>[1];

let nodeOf: () => NodeProcess;

const stet = (words: string, options: Options = {}) =>
  runCommand(`streams ${words}`, { ...options, variables: { RESTATE_ADMIN_URL: nodeOf().admin } });
const urlOf = (stream: string) => `${nodeOf().ingress}/stet.streams/${stream}`;
const get = (path: string) => fetch(`${nodeOf().admin}/stet/streams${path}`);
const read = async <T>(path: string) => (await (await get(path)).json()) as T;
const detailsOf = (stream: string) => read<StreamDetails>(`/by-name/${encodeURIComponent(stream)}`);

async function create(stream: string, body: string | Uint8Array = "[]", headers = {}) {
  const all = { "content-type": "application/json", ...headers };
  expect((await fetch(urlOf(stream), { method: "PUT", headers: all, body })).status).toBe(201);
}

async function sql(query: string): Promise<unknown[][]> {
  const headers = { "content-type": "application/json", accept: "application/json" };
  const body = JSON.stringify({ query });
  const answer = await fetch(`${nodeOf().admin}/query`, { method: "POST", headers, body });
  const text = await answer.text();
  expect(answer.status, text).toBe(200);
  return JSON.parse(text).rows.map(Object.values);
}

export function describeStreams(node: () => NodeProcess): void {
  nodeOf = node;
  describe("streams", () => {
    testLists();
    testDrafts();
    testReads();
    testEnds();
  });
}

function testLists(): void {
  test("are listed by scope and prefix, each once in pages of any size", async () => {
    const scoped = ["@acme/a/1", "@acme/a/2", "@acme/b", "@other/a/1"];
    // The stream "acme" has the partition key of that scope.
    const all = [...scoped, "a/1", "acme", "tokens"];
    await Promise.all(all.map((stream) => create(stream)));
    const inPages = async (query: string) => {
      const found: string[] = [];
      for (let after = ""; ;) {
        const { streams, next_page } = await read<StreamList>(`?limit=1${query}${after}`);
        found.push(...streams.map(({ stream }) => stream));
        if (next_page === null) return found.sort();
        after = `&after=${next_page}`;
      }
    };

    expect(await inPages("")).toEqual(all);
    expect(await inPages("&scope=acme")).toEqual(scoped.slice(0, 3));
    expect(await inPages("&prefix=a/")).toEqual(["@acme/a/1", "@acme/a/2", "@other/a/1", "a/1"]);
    expect((await stet("list @acme/a")).printed).toMatch(/^STREAM.*\n@acme\/a\/1 +open.*\n.*2 .*$/);
    expect((await stet("list --limit 2")).noted).toContain("There may be more");
    expect((await stet("describe tokens")).printed).toMatch(/^Stream: +tokens$/m);
    expect(await sql("SELECT name FROM sys_streams WHERE scope = 'acme' ORDER BY 1")).toEqual([
      ["a/1"],
      ["a/2"],
      ["b"],
    ]);
    expect(await sql("SELECT count(*) FROM sys_streams")).toEqual([[all.length]]);
  });

  test.each([
    ["?after=0.x", "after"],
    ["?scope=a%2Fb", "scope"],
    ["/by-name/a%2F%2Fb", "no part of the name"],
    ["/by-name/acme/messages?offset=7", "offset"],
    ["/by-name/acme/messages?offset=now&last=1", "not both"],
  ])("refuse %s", async (path, words) => {
    const answer = await get(path);

    expect([answer.status, await answer.text()]).toEqual([400, expect.stringContaining(words)]);
  });
}

function testDrafts(): void {
  test("show a retried step, its writer and who waits, and tail ends with the close", async () => {
    const { ingress, admin } = nodeOf();
    const answer = await openAnswer(ingress, "@acme/chat");
    const listener = await sendToChat(ingress, "listen", "@acme/chat");
    const tails = ["", " --json", " --committed"].map((flag) => stet(`tail @acme/chat${flag}`));
    await answer.run("Do not", " ship");
    await answer.run("Yes");
    const states = () =>
      sql(`SELECT message_utf8, state FROM sys_stream_messages WHERE stream = '@acme/chat'
        ORDER BY append, part`);

    await eventually(async () => {
      expect(await detailsOf("@acme/chat")).toMatchObject({
        ...{ state: "writing", messages: 4, waiting: 1, waiting_invocations: [listener] },
        writer: { invocation: answer.id, draft_messages: 1 },
      });
      expect(await (await fetch(`${admin}/stet/invocations/${listener}`)).json()).toMatchObject({
        state: "waiting",
        waiting_for: [{ kind: "stream", stream: "@acme/chat" }],
        sentence: expect.arrayContaining([{ text: "@acme/chat", is: "stream", id: "@acme/chat" }]),
      });
    });
    expect((await stet("describe @acme/chat")).printed).toContain(answer.id);
    expect(await sql("SELECT writer_id FROM sys_streams WHERE stream = '@acme/chat'")).toEqual([
      [answer.id],
    ]);
    const reset = '{"stet":"reset","drop":2}';
    expect(await states()).toEqual([
      ['"Do not"', "discarded"],
      ['" ship"', "discarded"],
      [reset, "reset"],
      ['"Yes"', "pending"],
    ]);
    expect((await stet("tail @acme/chat --committed --no-follow")).printed).toBe("");

    await answer.commit();

    expect((await Promise.all(tails)).map(({ exitCode, printed }) => [exitCode, printed])).toEqual([
      [0, '"Do not"\n" ship"\n--- reset: forget the last 2 messages ---\n"Yes"'],
      [0, `"Do not"\n" ship"\n${reset}\n"Yes"`],
      [0, '"Yes"'],
    ]);
    expect((await states()).at(-1)).toEqual(['"Yes"', "committed"]);
  });
}

function testReads(): void {
  test("tail keeps messages as they are written, and continues from an offset", async () => {
    await create("exact", '[12345678901234567890, {"a":"],\\""}]');
    const first = await stet("tail exact --no-follow --json");
    for (const message of [3, 4]) await postJson(urlOf("exact"), message);
    const offset = /--offset \S+/.exec(first.noted)?.[0];
    await create("bytes", Uint8Array.of(0xff), { "content-type": "application/octet-stream" });

    expect(first.printed).toBe('12345678901234567890\n{"a":"],\\""}');
    expect((await stet(`tail exact --no-follow ${offset}`)).printed).toBe("3\n4");
    expect((await stet("tail exact --no-follow --last 1")).printed).toBe("4");
    expect((await stet("tail exact --no-follow --last 0")).printed).toBe("");
    expect((await stet("tail bytes --no-follow --json")).printed).toBe('{"base64":"/w=="}');
    expect(await stet(`tail bytes ${offset}`)).toMatchObject({ exitCode: 1, printed: "" });
    expect(await stet("tail exact --offset 7")).toMatchObject({ exitCode: 2 });
    expect(await stet("tail exact", { isInterrupted: true })).toMatchObject({
      exitCode: 0,
      noted: expect.stringContaining("--offset"),
    });
  });

  test("expire although operators look at them", async () => {
    await create("brief", "1", { "stream-ttl": "1" });

    await eventually(async () => expect((await get("/by-name/brief/messages")).status).toBe(404));

    expect((await stet("list brief")).noted).toBe("No stream has this prefix");
    expect(await stet("describe brief")).toMatchObject({ exitCode: 4 });
  });
}

function testEnds(): void {
  test("delete asks first, and ends a wait for messages", async () => {
    await create("doomed");
    const waiting = get("/by-name/doomed/messages?wait=60s");

    expect(await stet("delete doomed")).toMatchObject({ exitCode: 3 });
    expect(await stet("delete doomed --dry-run")).toMatchObject({ exitCode: 0 });
    expect(await read<StreamMessagePage>("/by-name/doomed/messages")).toHaveProperty("messages");
    expect(await stet("delete doomed --yes")).toMatchObject({ exitCode: 0 });
    expect((await waiting).status).toBe(404);
    expect(await stet("tail doomed")).toMatchObject({ exitCode: 4 });
  });
}

/** Begins a tail before the node of the file ends; the result checks it once the node is back. */
export async function tailAcrossRestart(): Promise<() => Promise<void>> {
  await create("lasting", '"before"');
  const [lost, back] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const { promise: begun, resolve } = Promise.withResolvers<void>();
  const onNote = (text: string) => {
    if (text.includes("Trying again")) lost.resolve();
    resolve();
    return text.includes("Trying again") ? back.promise : Promise.resolve();
  };
  // With --verbose, the first answer is noted.
  const tail = stet("tail lasting --verbose", { onNote });
  await begun;
  return async () => {
    await lost.promise;
    const headers = { "content-type": "application/json", "stream-closed": "true" };
    await fetch(urlOf("lasting"), { method: "POST", headers, body: '"after"' });
    back.resolve();
    expect(await tail).toMatchObject({ exitCode: 0, printed: '"before"\n"after"' });
  };
}
