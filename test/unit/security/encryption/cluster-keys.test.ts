// Keys are made when all nodes can use them, and no node ever meets data that it cannot read.

import { randomBytes, verify } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { constants, zstdCompressSync } from "node:zlib";
import { afterAll, expect, test, vi } from "vitest";
import { NOOP_CONDITIONS } from "#base/conditions";
import { decodeJson } from "#base/json-bytes";
import type { Membership, NodeCalls } from "#cluster";
import { compress, decompress } from "#compression";
import type { DocumentCopyReport } from "#platform/documents/document-copies";
import type { DocumentStore, StoredDocument } from "#platform/documents/versioned-document";
import { ClusterKeys } from "#security/encryption/cluster-keys";
import type { KeyDocument } from "#security/encryption/key-document";
import { decodeKeyDocument, encodeKeyDocument } from "#security/encryption/key-document-codec";
import { openMasterKeys } from "#security/encryption/master-key";
import { MemoryDocuments, SILENT_LOGGER } from "../../../integration/admin/admin-harness.ts";
import { storedForm } from "../../cluster/compression/stored-form.ts";
import { withReceipts, withRotations } from "./aged-keys.ts";

const folder = mkdtempSync(join(tmpdir(), "sealing-test-"));
const FIRST = keyFile("first");
const SECOND = keyFile("second");

afterAll(() => rmSync(folder, { recursive: true, force: true }));

function keyFile(name: string): string {
  const file = join(folder, name);
  writeFileSync(file, randomBytes(32).toString("base64"));
  return file;
}

type Handler = Parameters<NodeCalls["register"]>[1];

/** Nodes in one process, which look again when the test says so. */
class Nodes {
  readonly documents = new MemoryDocuments();
  readonly errors: Error[] = [];
  readonly reported: string[] = [];
  format = 4;
  compresses = true;
  copies: DocumentCopyReport = { pending: [], notReached: [] };
  readonly #handlers = new Map<number, Handler>();
  readonly #members = new Set<number>();
  #later: (() => void)[] = [];

  /** @param files of the master key, and the one before; none: the node is down */
  async start(nodeId: number, ...files: readonly string[]): Promise<ClusterKeys | undefined> {
    return this.startWith(this.documents, nodeId, ...files);
  }

  async startWith(
    documents: DocumentStore,
    nodeId: number,
    ...files: readonly string[]
  ): Promise<ClusterKeys | undefined> {
    this.#members.add(nodeId);
    const [masterKeyFile, previousMasterKeyFile] = files;
    if (masterKeyFile === undefined) return undefined;
    const keys = await ClusterKeys.open({
      documents,
      masters: openMasterKeys({
        masterKeyFile,
        previousMasterKeyFile,
        masterKeyCommand: undefined,
      }),
      compresses: this.compresses,
      clock: { nowMs: () => 0, monotonicMs: () => 0 },
      scheduler: {
        after: (delayMs, run) => {
          if (delayMs < 1_000) setImmediate(run);
          else this.#later.push(run);
          return { cancel: () => undefined };
        },
      },
      logger: SILENT_LOGGER,
      conditions: { ...NOOP_CONDITIONS, report: (code) => void this.reported.push(code) },
      format: () => this.format,
      onFatal: (error) => this.errors.push(error),
    });
    const calls = {
      register: (_: string, handler: Handler) => void this.#handlers.set(nodeId, handler),
      call: async (target: { readonly nodeId: number }) => {
        const handler = this.#handlers.get(target.nodeId);
        if (handler === undefined) throw new Error("unreachable");
        return handler(new Uint8Array(), undefined as never, undefined as never);
      },
    } as unknown as NodeCalls;
    const membership = {
      self: { nodeId },
      nodes: () => [...this.#members].map((id) => ({ nodeId: id })),
      clusterName: "test",
      clusterFingerprint: 1n,
    } as unknown as Membership;
    await keys.join({ calls, membership }, { follow: async () => this.copies });
    return keys;
  }

  async lookAgain(): Promise<void> {
    for (let round = 0; round < 5; round++) {
      for (const run of this.#later.splice(0)) run();
      for (let turn = 0; turn < 5; turn++) await nextTurn();
    }
  }
}

test("nothing is encrypted before all nodes have the same master key", async () => {
  const nodes = new Nodes();
  await nodes.start(2);
  const first = await nodes.start(1, FIRST);
  expect(first?.report()).toMatchObject({
    state: "waiting",
    reason: expect.stringMatching(/: 2$/),
  });
  expect(first?.encryption.isActive).toBe(false);

  const other = await nodes.start(2, SECOND);
  await nodes.lookAgain();
  expect([first?.report().state, other?.report().state]).toEqual(["waiting", "waiting"]);

  const second = await nodes.start(2, FIRST);
  await nodes.lookAgain();
  expect([first?.encryption.isActive, second?.encryption.isActive]).toEqual([true, true]);
  const encrypted = first?.encryption.for("a").value(Buffer.from("secret")) ?? new Uint8Array();
  expect(Buffer.from(second?.encryption.decryptor.value(encrypted) ?? "").toString()).toBe(
    "secret",
  );
});

test.each([
  [true, 7, true],
  [false, 7, false],
  [true, 6, false],
])("with compress = %s in format %i, contents shrink: %s", async (compresses, format, shrink) => {
  const nodes = Object.assign(new Nodes(), { format, compresses });
  const keys = (await nodes.start(1, FIRST)) ?? expect.unreachable();

  const encrypted = keys.encryption.for("a").value(Buffer.alloc(100_000, "secret"));

  expect(compress(encrypted) !== undefined).toBe(shrink);
});

test("a change of the keys drops the compressed contents that are in memory", async () => {
  const plain = Buffer.alloc(50_000, "secret");
  // Only the cache can know this frame, since Stet writes none with a checksum.
  const frame = zstdCompressSync(plain, { params: { [constants.ZSTD_c_checksumFlag]: 1 } });
  const isCached = () => Buffer.from(compress(plain) ?? []).includes(frame);
  decompress(storedForm(frame, plain.length));
  expect(isCached()).toBe(true);

  await new Nodes().start(1, FIRST);

  expect(isCached()).toBe(false);
});

test("keys that cannot be stored are reported until they can", async () => {
  const nodes = new Nodes();
  const put = vi.spyOn(nodes.documents, "put").mockRejectedValue(new Error("no"));

  const keys = await nodes.start(1, FIRST);

  expect([keys?.report(), nodes.reported]).toEqual([
    { state: "waiting", reason: expect.stringContaining("the log of the node says why") },
    ["ENCRYPTION_WAITS"],
  ]);
  put.mockRestore();
  await nodes.lookAgain();
  expect(keys?.report()).toMatchObject({ state: "active", reason: undefined });
});

/** What a node has on its disk, which may be old, until the metadata has a leader again. */
class RememberedDocuments implements DocumentStore {
  hasLeader = false;
  readonly #latest: MemoryDocuments;
  readonly #remembered: StoredDocument | undefined;
  #tell: (document: StoredDocument | undefined) => void = () => undefined;

  constructor(latest: MemoryDocuments, remembered: StoredDocument | undefined) {
    this.#latest = latest;
    this.#remembered = remembered;
  }

  async getLatest(name: string): Promise<StoredDocument | undefined> {
    if (!this.hasLeader) throw new Error("no leader");
    const document = await this.#latest.getLatest(name);
    this.#tell(document);
    return document;
  }

  put(...change: Parameters<DocumentStore["put"]>): ReturnType<DocumentStore["put"]> {
    return this.#latest.put(...change);
  }

  watch(_: string, tell: (document: StoredDocument | undefined) => void): () => void {
    this.#tell = tell;
    tell(this.#remembered);
    return () => undefined;
  }
}

test("a node that starts without a leader of the metadata writes nothing before it knows the keys", async () => {
  const nodes = new Nodes();
  const versions: (StoredDocument | undefined)[] = [];
  nodes.documents.watch("schema/keys", (document) => versions.push(document));
  await nodes.start(1, FIRST);
  // None yet, not in use yet, in use.
  expect(versions.length).toBe(3);

  for (const remembered of versions.slice(0, 2)) {
    nodes.reported.length = 0;
    const documents = new RememberedDocuments(nodes.documents, remembered);
    const keys = await nodes.startWith(documents, 1, FIRST);
    let wasActive: boolean | undefined;
    const certain = keys?.whenCertain().then(() => {
      wasActive = keys.encryption.isActive;
    });
    await nodes.lookAgain();
    expect(wasActive).toBe(undefined);
    expect(() => keys?.encryption).toThrow("has not read the keys");
    expect(nodes.reported).toContain("START_WAITS");

    documents.hasLeader = true;
    await nodes.lookAgain();
    await certain;
    expect(wasActive).toBe(true);
  }

  const documents = new RememberedDocuments(nodes.documents, versions[2]);
  const keys = await nodes.startWith(documents, 1, FIRST);
  await keys?.whenCertain();
  expect(keys?.encryption.isActive).toBe(true);
});

test("a node that stops while it waits for the keys does not go on without them", async () => {
  const nodes = new Nodes();
  const documents = new RememberedDocuments(nodes.documents, undefined);
  const keys = await nodes.startWith(documents, 1, FIRST);
  const certain = keys?.whenCertain();
  keys?.close();
  await Promise.all([expect(certain).rejects.toThrow("has not read the keys"), nodes.lookAgain()]);
});

test("nothing is encrypted while earlier versions may still come back", async () => {
  const nodes = new Nodes();
  nodes.format = 3;
  const keys = await nodes.start(1, FIRST);
  expect(keys?.report().reason).toContain("finish-upgrade");
  expect(nodes.documents.names).toEqual([]);

  nodes.format = 4;
  await nodes.lookAgain();
  expect(keys?.report().state).toBe("active");
});

test("a new master key is used once all nodes have it, and the one before is useless then", async () => {
  const nodes = new Nodes();
  const first = await nodes.start(1, FIRST);
  await nodes.start(2, FIRST);
  await nodes.lookAgain();
  const before = first?.report().masterKey;

  await nodes.start(1, SECOND, FIRST);
  await nodes.lookAgain();
  expect(first?.report().masterKey).toBe(before);
  const second = await nodes.start(2, SECOND, FIRST);
  await nodes.lookAgain();

  expect(second?.report().masterKey).not.toBe(before);
  await expect(nodes.start(3, FIRST)).rejects.toThrow("is encrypted with the master key");
  // What runs with the old key alone must not go on.
  expect(nodes.errors.length).toBeGreaterThan(0);
});

test("a destruction reaches all nodes before it is reported, and is the same when it is repeated", async () => {
  const nodes = new Nodes();
  const first = await nodes.start(1, FIRST);
  const second = await nodes.start(2, FIRST);
  await nodes.lookAgain();

  const report = await first?.destroy("a");

  expect(report?.pendingNodes).toEqual([]);
  expect(() => second?.encryption.requireKey("a")).toThrow("was destroyed");
  expect(await second?.destroy("a")).toEqual(report);
  await expect(first?.rotate("a")).rejects.toThrow("was destroyed");
  await first?.rotate("kept");
  expect(first?.counts).toEqual({ destroyed: 1, rotated: 1 });
  await expect(first?.destroy("a b")).rejects.toThrow("is no scope");
});

test("a file that holds no key is refused with what to do", () => {
  const file = join(folder, "short");
  writeFileSync(file, "c2hvcnQ=");
  const settings = { masterKeyCommand: undefined, previousMasterKeyFile: undefined };
  expect(() => openMasterKeys({ ...settings, masterKeyFile: file })).toThrow(
    /encryption\.master-key-file: .* does not hold 32 bytes .*openssl rand/,
  );
});

test("a receipt that waits for the backups has a valid signature for earlier releases", async () => {
  const nodes = new Nodes();
  const keys = await nodes.start(1, FIRST);
  nodes.copies = { pending: ["s3://bucket"], notReached: [] };

  await expect(keys?.destroy("a")).rejects.toMatchObject({ code: "BACKUP_PENDING" });

  const stored = await nodes.documents.get("schema/keys");
  const { destroyed, publicKey } = decodeJson<KeyDocument>(stored?.contents ?? new Uint8Array());
  const checks = destroyed.map(({ receipt, signature }) =>
    verify(null, Buffer.from(receipt), publicKey, Buffer.from(signature, "base64")),
  );
  expect([checks, keys?.report().destroyed]).toEqual([[true], []]);
});

test("a receipt names what streams and limits store without encryption", async () => {
  const nodes = new Nodes();
  const first = await nodes.start(1, FIRST);
  await nodes.lookAgain();

  const report = await first?.destroy("a", async () => []);

  const named = [
    "names and content types of streams",
    "Producer-Id",
    "Stream-Seq",
    "paths of limits",
  ];
  const text = JSON.parse(report?.receipt ?? "").not_covered.join("\n");
  expect(named.filter((each) => !text.includes(each))).toEqual([]);
});

test("a receipt does not call a node unreachable that only cannot drop its caches", async () => {
  const nodes = new Nodes();
  const first = await nodes.start(1, FIRST);
  await nodes.start(2, FIRST);
  await nodes.lookAgain();

  const report = await first?.destroy("a", async () => [2]);

  expect(JSON.parse(report?.receipt ?? "").not_reached).toEqual([
    "node 2, which has not confirmed it",
  ]);
});

test.each([
  ["destroy", (document: KeyDocument) => withReceipts(document, 999)],
  ["rotate", (document: KeyDocument) => withRotations(document, 9_999)],
] as const)("%s passes the maximum of format 7 only after the upgrade", async (command, age) => {
  const nodes = Object.assign(new Nodes(), { format: 7 });
  const keys = (await nodes.start(1, FIRST)) ?? expect.unreachable();
  const settings = { masterKeyCommand: undefined, previousMasterKeyFile: undefined };
  const masters = openMasterKeys({ ...settings, masterKeyFile: FIRST });
  const read = async () => (await nodes.documents.get("schema/keys")) ?? expect.unreachable();
  const { contents, version } = await read();
  const aged = age(await decodeKeyDocument(contents, masters));
  await nodes.documents.put("schema/keys", await encodeKeyDocument(aged, masters), version);

  await keys[command]("last");
  await expect(keys[command]("beyond")).rejects.toMatchObject({
    code: "KEYS_NOT_CHANGED",
    message: expect.stringContaining('after "stet cluster finish-upgrade"'),
  });
  await keys[command]("last");
  keys.encryption.requireKey("beyond");
  expect(decodeJson((await read()).contents)).toMatchObject({ version: 1 });

  nodes.format = 8;
  await keys[command]("beyond");
  expect((await nodes.start(2, FIRST))?.report()).toEqual(keys.report());
});
