// What both object stores promise, on a real directory and against a server that checks signatures;
// then what only one of them has: drafts and locks, retries and refusals.
import { once } from "node:events";
import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { systemRandom } from "#cluster";
import { FakeS3, S3_BUCKET, S3_KEY, S3_REGION, S3_SECRET } from "#fixtures/s3-server";
import { skipWhen } from "#fixtures/skip";
import { bytes, LIMIT, openTestStore, read, testStoreContract } from "#fixtures/store-contract";
import type { ObjectStore } from "#platform/object-store/object-store";
import type { ObjectStoreSettings } from "#platform/object-store/open-object-store";
import { requireConditionalWrites } from "#platform/object-store/probe-conditions";

let server: FakeS3;
let folder: string;

beforeEach(async () => {
  server = await FakeS3.start();
  folder = mkdtempSync(join(tmpdir(), "stet-objects-"));
});

afterEach(async () => {
  await server.close();
  rmSync(folder, { recursive: true, force: true });
});

function open(overrides: Partial<ObjectStoreSettings> = {}, environment = {}): ObjectStore {
  const settings = {
    destination: `s3://${S3_BUCKET}/deep/prefix`,
    region: S3_REGION,
    accessKeyId: S3_KEY,
    secretAccessKey: S3_SECRET,
    endpointUrl: server.endpoint,
  };
  return openTestStore(
    { ...settings, ...overrides },
    { AWS_EC2_METADATA_DISABLED: "true", ...environment },
  );
}

test.each(["copy%20%232%3F", "100% für", "%2541"])(
  "the location of a place named %s leads to the same objects",
  async (name) => {
    for (const destination of [`file://${folder}/${name}`, `s3://${S3_BUCKET}/${name}`]) {
      const store = open({ destination });
      const again = open({ destination: store.location });
      onTestFinished(() => [store, again].forEach((each) => void each.close()));
      await store.put("a", bytes(name));

      expect(await read(again, "a")).toBe(name);
    }
  },
);

describe.each([
  { name: "a directory", openStore: () => open({ destination: `file://${folder}/objects` }) },
  { name: "S3", openStore: () => open() },
  { name: "S3 without quotes", openStore: () => open() },
])("$name", ({ name, openStore }) => {
  beforeEach(() => {
    server.pageKeys = 2;
    if (name === "S3 without quotes") server.tagForm = "unquoted";
  });

  testStoreContract(openStore);
});

describe("a directory", () => {
  test("lists what stays while other objects are deleted", async () => {
    const store = open({ destination: `file://${folder}` });
    const keys = Array.from({ length: 300 }, (_, number) => `parts/old-${number}`);
    mkdirSync(join(folder, "parts"));
    for (const key of ["parts/kept", ...keys]) writeFileSync(join(folder, key), "");

    const listing = store.list("parts/");
    const [listed] = await Promise.all([listing, ...keys.map((key) => store.delete(key))]);

    expect(listed).toContainEqual({ key: "parts/kept", bytes: 0 });
  });

  const needsLinux = skipWhen(process.platform !== "linux", "only Linux has /proc/self/fd");

  test("refuses a folder that cannot be made in its parent", needsLinux, async () => {
    const removed = join(folder, "removed");
    mkdirSync(removed);
    const descriptor = openSync(removed, "r");
    onTestFinished(() => closeSync(descriptor));
    rmSync(removed, { recursive: true });
    const store = open({ destination: `file:///proc/self/fd/${descriptor}/a/b` });

    await expect(store.put("key", bytes("text"))).rejects.toThrow("ENOENT");
  });

  test("shows neither drafts nor locks, and leaves none behind", async () => {
    const store = open({ destination: `file://${folder}` });
    mkdirSync(join(folder, "1"));
    writeFileSync(join(folder, "1", ".abc.draft"), "half");
    await store.put("1/a", bytes("a"), { replaces: { version: undefined } });

    expect((await store.list("")).map(({ key }) => key)).toEqual(["1/a"]);
    expect(readdirSync(join(folder, "1")).sort()).toEqual([".abc.draft", "a"]);
  });

  test("breaks the lock of a writer that has died, and no other", async () => {
    const store = open({ destination: `file://${folder}` });
    const lock = join(folder, ".lock");
    writeFileSync(lock, "");
    const replaces = { version: undefined };
    await expect(store.put("a", bytes("a"), { replaces })).rejects.toMatchObject({
      code: "OBJECT_CHANGED",
    });
    utimesSync(lock, 1, 1);

    await store.put("a", bytes("a"), { replaces });

    expect(await read(store, "a")).toBe("a");
  });

  test("accepts no key that leads out of it", async () => {
    const store = open({ destination: `file://${folder}/inner` });

    await expect(store.put("../a", bytes("a"))).rejects.toMatchObject({
      code: "OBJECT_STORE_REFUSED",
    });
  });
});

describe("S3", () => {
  test("is asked again after errors that pass, and the same object arrives", async () => {
    const store = open();
    server.faults.push({ method: "PUT", path: "/k", kind: 503 });
    server.faults.push({ method: "PUT", path: "/k", kind: "hang-up" });
    server.faults.push({ method: "GET", path: "/k", kind: 500 });

    await store.put("k", bytes("kept"));

    expect(await read(store, "k")).toBe("kept");
    expect(server.requests.map((line) => line.split(" ")[0])).toEqual([
      "PUT",
      "PUT",
      "PUT",
      "GET",
      "GET",
    ]);
    store.close();
  });

  test("is given up after the last attempt", async () => {
    const store = open();
    server.faults.push({ method: "GET", path: "/k", kind: 503, count: 99 });

    await expect(store.get("k", LIMIT)).rejects.toMatchObject({
      code: "OBJECT_STORE_UNAVAILABLE",
      message: expect.stringContaining("503 Faulty"),
    });

    expect(server.requests).toHaveLength(4);
    store.close();
  });

  test("is not asked again when it refuses", async () => {
    const store = open({ secretAccessKey: "wrong" });

    await expect(store.put("k", bytes("1"))).rejects.toMatchObject({
      code: "OBJECT_STORE_REFUSED",
      message: expect.stringContaining("SignatureDoesNotMatch"),
    });

    expect(server.requests).toHaveLength(1);
    store.close();
  });

  test("says so when there is no bucket", async () => {
    const store = open({ destination: "s3://other" });

    await expect(store.get("k", LIMIT)).rejects.toMatchObject({ code: "OBJECT_STORE_REFUSED" });
    store.close();
  });

  test("takes keys and region from the environment of the AWS tools", async () => {
    const store = open(
      { accessKeyId: undefined, secretAccessKey: undefined, region: undefined },
      { AWS_ACCESS_KEY_ID: S3_KEY, AWS_SECRET_ACCESS_KEY: S3_SECRET, AWS_REGION: S3_REGION },
    );

    await store.put("k", bytes("1"));

    expect(server.keys()).toEqual(["deep/prefix/k"]);
    store.close();
  });

  test("takes the keys of its container, and says if it gets none", async () => {
    let status = 403;
    const keys = JSON.stringify({ AccessKeyId: S3_KEY, SecretAccessKey: S3_SECRET });
    const agent = createServer((_, response) => response.writeHead(status).end(keys));
    await once(agent.listen(0, "127.0.0.1"), "listening");
    const url = `http://127.0.0.1:${(agent.address() as AddressInfo).port}/`;
    const stores = [1, 2].map(() =>
      open({ accessKeyId: undefined }, { AWS_CONTAINER_CREDENTIALS_FULL_URI: url }),
    );

    const refusal = await stores[0]?.put("refused", bytes("1")).catch((error: unknown) => error);
    status = 200;
    await stores[1]?.put("k", bytes("1"));

    const message = expect.stringContaining("endpoint of the container answered with 403");
    expect(refusal).toMatchObject({ code: "OBJECT_STORE_REFUSED", message });
    expect(server.keys()).toEqual(["deep/prefix/k"]);
    for (const each of [...stores, agent]) each.close();
  });

  test("is found by the variables for S3 alone, and at an address of IPv6", async () => {
    const other = await FakeS3.start(0, "::1");
    const store = open(
      { endpointUrl: undefined },
      { AWS_ENDPOINT_URL_S3: other.endpoint, AWS_ENDPOINT_URL: server.endpoint },
    );

    await store.put("k", bytes("1"));

    expect(other.keys()).toEqual(["deep/prefix/k"]);
    store.close();
    await other.close();
  });

  test("tells a missing object from a forbidden one where nothing may be listed", async () => {
    server.isListingForbidden = true;
    const store = open();
    await store.put("1/a", bytes("a"));

    expect(await Promise.all([read(store, "1/a"), read(store, "1/b")])).toEqual(["a", undefined]);
    expect(await read(store, "2/b")).toBeUndefined();

    expect(server.keys()).toEqual(["deep/prefix/1/a"]);
    // One to try, for both that are missing.
    expect(server.requests.filter((line) => line.startsWith("PUT"))).toHaveLength(2);
    store.close();
  });

  test.each([
    { policy: "reading", set: () => (server.forbiddenReading = "all"), says: "s3:GetObject" },
    {
      policy: "decrypting",
      set: () => (server.forbiddenReading = "encrypted"),
      says: "kms:Decrypt",
    },
    { policy: "writing", set: () => server.readOnlyPrefixes.push(""), says: "s3:ListBucket" },
  ])("does not take an object for missing where $policy is forbidden", async ({ set, says }) => {
    server.isListingForbidden = true;
    server.set("deep/prefix/there", bytes("kept"));
    set();
    const store = open();

    const key = says === "s3:ListBucket" ? "missing" : "there";
    await expect(store.get(key, LIMIT)).rejects.toMatchObject({
      code: "OBJECT_STORE_REFUSED",
      message: expect.stringContaining(says),
    });
    store.close();
  });

  test("writes nothing to find out where it is only read", async () => {
    server.isListingForbidden = true;
    const store = open({ isReadOnly: true });

    await expect(store.get("k", LIMIT)).rejects.toThrow(/s3:ListBucket/);

    expect(server.requests).toHaveLength(1);
    store.close();
  });

  test("names the permission that a listing, a write or a removal needs", async () => {
    server.isListingForbidden = true;
    server.readOnlyPrefixes.push("");
    const store = open();

    await expect(store.list("1/")).rejects.toThrow(/s3:ListBucket/);
    await expect(store.put("1/a", bytes("a"))).rejects.toThrow(/s3:PutObject/);
    await expect(store.delete("1/a")).rejects.toThrow(/s3:DeleteObject/);
    store.close();
  });

  test("is reached through the proxy of the environment, unless that exempts it", async () => {
    const asked: string[] = [];
    const proxy = createServer((incoming, outgoing) => {
      const { host, pathname, search } = new URL(incoming.url ?? "");
      asked.push(host);
      const { method, headers } = incoming;
      const forwarded = request(server.endpoint, { method, headers, path: pathname + search });
      forwarded.on("response", (reply) => {
        outgoing.writeHead(reply.statusCode ?? 0, reply.headers);
        reply.pipe(outgoing);
      });
      incoming.pipe(forwarded);
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    const address = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    const store = open({ endpointUrl: "http://objects.test" }, { HTTP_PROXY: address });
    const exempt = open({}, { HTTP_PROXY: address, NO_PROXY: "127.0.0.1" });

    await store.put("k", bytes("1"));

    expect(await read(exempt, "k")).toBe("1");
    expect(asked).toEqual(["objects.test"]);
    store.close();
    exempt.close();
    proxy.closeAllConnections();
    proxy.close();
  });

  test("whose clock differs is followed", async () => {
    server.aheadMs = -3_600_000;
    const store = open();

    await store.put("k", bytes("1"));
    await store.put("k", bytes("2"));

    expect(await read(store, "k")).toBe("2");
    expect(server.requests).toHaveLength(4);
    store.close();
  });

  test("explains that an object is missing in more words than the object would have", async () => {
    const store = open();
    expect(await store.get("k", 1)).toBeUndefined();
    store.close();
  });

  test("is not reached without encryption or without keys, unless that is allowed", () => {
    expect(() => open({ isHttpAllowed: false })).toThrow(
      /http:.* is not encrypted.*STET_WORKER__SNAPSHOTS__AWS_ALLOW_HTTP=true/,
    );
    expect(() => open({ accessKeyId: undefined })).toThrow(/no credentials/);
  });

  test("a closed store gives up what is under way", async () => {
    const store = open({
      retryPolicy: { initialIntervalMs: 60_000, factor: 1, intervalMsMax: 60_000, attemptsMax: 9 },
    });
    server.faults.push({ method: "GET", path: "/k", kind: 503, count: 99 });
    const reading = store.get("k", LIMIT);
    reading.catch(() => undefined);
    await new Promise<void>((resolve) => {
      server.onRequest = () => setImmediate(resolve);
    });

    store.close();

    await expect(reading).rejects.toMatchObject({ code: expect.stringMatching(/^OBJECT_STORE_/) });
  });
});

describe("a store that is like S3", () => {
  function opened(overrides: Partial<ObjectStoreSettings> = {}): ObjectStore {
    const store = open(overrides);
    onTestFinished(() => store.close());
    return store;
  }
  const probe = () => requireConditionalWrites(opened(), "probes", systemRandom);
  const methods = () => server.requests.splice(0).map((line) => line.split(" ")[0]);

  test("gets ETags without quotes once it has refused the right one with them", async () => {
    server.tagForm = "unquoted";
    const store = opened();
    const first = await store.put("k", bytes("1"));
    methods();

    const version = await store.put("k", bytes("2"), { replaces: { version: first } });
    expect(methods()).toEqual(["PUT", "HEAD", "PUT"]);
    await store.put("k", bytes("3"), { replaces: { version } });

    expect(methods()).toEqual(["PUT"]);
  });

  test("gets no ETag without quotes after a real conflict", async () => {
    const store = opened();
    const version = await store.put("k", bytes("1"));
    await store.put("k", bytes("2"));
    methods();

    const write = store.put("k", bytes("3"), { replaces: { version } });

    await expect(write).rejects.toMatchObject({ code: "OBJECT_CHANGED" });
    expect(methods()).toEqual(["PUT", "HEAD"]);
  });

  test("fails the probe if it refuses every If-Match, and no other writer is blamed", async () => {
    server.tagForm = "none";

    await expect(probe()).rejects.toMatchObject({
      code: "OBJECT_STORE_REFUSED",
      message: expect.stringContaining(
        "refuses a write with If-Match although the condition holds",
      ),
    });
    expect(server.keys()).toEqual([]);
  });

  test.each([0, 1])("passes the probe if the answer to write %d is lost", async (lost) => {
    let writes = 0;
    server.onRequest = (method, path) => {
      if (method === "PUT" && writes++ === lost)
        server.faults.push({ method, path, kind: "lost-answer" });
    };

    await probe();

    expect([writes, server.keys()]).toEqual([5, []]);
  });

  test("blames no other writer when there is no bucket", async () => {
    const store = opened({ destination: "s3://other" });

    await expect(store.put("k", bytes("1"), { replaces: { version: undefined } })).rejects.toThrow(
      "There is no such bucket",
    );
  });

  const SSE = "x-amz-server-side-encryption";
  const KEY = `${SSE}-aws-kms-key-id`;
  test.each([
    [{ encryption: "AES256" }, { [SSE]: "AES256" }],
    [{ kmsKeyId: "alias/a" }, { [SSE]: "aws:kms", [KEY]: "alias/a" }],
    [
      { encryption: "aws:kms:dsse", kmsKeyId: "a" },
      { [SSE]: "aws:kms:dsse", [KEY]: "a" },
    ],
  ] as const)("whose policy demands encryption takes writes with %j", async (settings, headers) => {
    server.requiredHeaders = headers;

    await expect(opened().put("k", bytes("1"))).rejects.toThrow(
      "worker.snapshots.aws-sse-kms-key-id",
    );
    await opened(settings).put("k", bytes("2"));

    expect(await read(opened(), "k")).toBe("2");
  });

  test("is not asked for AES256 with a KMS key", () => {
    expect(() => open({ encryption: "AES256", kmsKeyId: "a" })).toThrow("it is aws:kms or");
  });
});
