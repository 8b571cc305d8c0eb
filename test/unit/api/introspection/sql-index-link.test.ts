// The event loop's end of the copy that answers SQL: calls never wait for it.
import { expect, test, vi } from "vitest";
import { SqlIndexLink } from "#api/introspection/sql-index/index-link";
import type { ToSqlIndex } from "#api/introspection/sql-index/index-protocol";
import type { Logger } from "#base/logger";
import { eventually } from "#fixtures/eventually";
import type { SqlIndexFeed } from "#runtime/partition/index";

type Listener = Parameters<SqlIndexFeed["begin"]>[0];

const MEBIBYTE = 1024 * 1024;

async function begin(busyShare?: () => number) {
  const posted: ToSqlIndex[] = [];
  let listener: Listener | undefined;
  const feed = {
    storedIds: [],
    partitionIds: [],
    directory: undefined,
    get hasListener() {
      return listener !== undefined;
    },
    begin: async (given: Listener) => {
      listener = given;
    },
    end: () => {
      listener = undefined;
    },
    forget: async () => undefined,
  };
  const warn = vi.fn();
  const link = new SqlIndexLink({
    // What the link uses of it.
    feed: feed as unknown as SqlIndexFeed,
    logger: { warn } as unknown as Logger,
    busyShare,
    post: (message) => posted.push(message),
  });
  link.accept({
    kind: "index-request",
    requestId: 1,
    request: { ask: "begin", isResumed: false },
  });
  await eventually(() => expect(posted).toHaveLength(1));
  const tell = (mebibytes: number) => listener?.onChanges(new Uint8Array(mebibytes * MEBIBYTE));
  return { link, posted, tell, warn };
}

test("a copy that cannot follow is given up, and begins anew when somebody asks", async () => {
  const { link, posted, tell, warn } = await begin();

  for (let i = 0; i < 70; i++) tell(1);

  expect(posted.at(-1)).toEqual({ kind: "index-end" });
  expect(posted.filter(({ kind }) => kind === "index-changes")).toHaveLength(64);
  expect(link.isFollowing).toBe(false);
  expect(warn).toHaveBeenCalledOnce();
  link.accept({
    kind: "index-request",
    requestId: 2,
    request: { ask: "begin", isResumed: false },
  });
  await eventually(() => expect(link.isFollowing).toBe(true));
  link.close();
});

test("what is merged makes room for more", async () => {
  const { link, tell } = await begin();

  for (let i = 0; i < 200; i++) {
    tell(1);
    link.accept({ kind: "index-merged", byteCount: MEBIBYTE });
  }

  expect(link.isFollowing).toBe(true);
  link.close();
});

test("building rests only while the node is busy", async () => {
  let busyShare = 0.9;
  const { link, posted } = await begin(() => busyShare);
  const answered = () => posted.flatMap((each) => ("requestId" in each ? [each.requestId] : []));

  link.accept({ kind: "index-request", requestId: 2, request: { ask: "rest" } });
  busyShare = 0.3;
  link.accept({ kind: "index-request", requestId: 3, request: { ask: "rest" } });

  await eventually(() => expect(answered()).toEqual([1, 3, 2]));
  link.close();
});
