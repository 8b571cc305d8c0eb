// What an operator enters for an invocation, on its way into the log.
import { expect, test } from "vitest";
import { decodeInput, encryptedKindOf } from "#core/model/index";
import { FakeCluster, idIn } from "#fixtures/partition-cluster";
import { bytes, request, target } from "#fixtures/partition-commands";
import type { PartitionRequest } from "#runtime/partition/index";
import { requireFormatForRequest } from "#runtime/partition/rpc/request-kinds";
import { Encryption } from "#security/encryption/encryption";
import { createKeyDocument, keyRingOf } from "#security/encryption/key-document";

const invocationId = idIn(0, "first");
const kept = { invocationId, deployment: { kind: "keep" } } as const;
const restart = { kind: "restart-invocation", ...kept, from: 0 } as const;
const given = { index: 1, result: { kind: "success", value: bytes("secret") } } as const;

test.each<PartitionRequest>([
  { ...restart, input: new Uint8Array(0) },
  { ...restart, given },
  { kind: "resume-invocation", ...kept, given },
])("$kind with more than earlier builds read waits for the end of the upgrade", (asked) => {
  expect(() => requireFormatForRequest(asked, 3)).toThrow("finish-upgrade");
  expect(() => requireFormatForRequest(asked, 4)).not.toThrow();
  expect(() => requireFormatForRequest(restart, 3)).not.toThrow();
});

test("a rerun notes its check of the state only when all nodes would keep the note", () => {
  expect(() => requireFormatForRequest({ ...restart, checksState: true }, 4)).toThrow(
    "finish-upgrade",
  );
  expect(() => requireFormatForRequest({ ...restart, checksState: true }, 5)).not.toThrow();
});

test("a new input is encrypted, with the headers of the old one", async () => {
  const cluster = await FakeCluster.start();
  cluster.encryption = new Encryption(keyRingOf(createKeyDocument("master", 0)), true);
  const { host } = cluster.node(1);
  const headers = [
    ["x-user", "ada"],
    ["content-length", "99"],
  ] as const;
  const call = request(invocationId, { target: target({ handler: "echo" }), headers });
  await host.request(invocationId, {
    kind: "append-invocation",
    request: call,
    mode: "call",
    fresh: false,
  });

  const reply = await host.request(invocationId, {
    ...restart,
    input: bytes("secret"),
    inputType: "text/plain",
  });

  const id = reply.kind === "restarted" ? reply.newInvocationId : invocationId;
  const stored = await host
    .processor(0)
    ?.store.readStored((state) => state.journals.view(id).entries[0]);
  const decrypted = stored && cluster.encryption.decryptor.entry(stored);
  await cluster.close();
  expect(encryptedKindOf(decodeInput(stored?.body ?? bytes("")).payload)).toBeDefined();
  expect(decodeInput(decrypted?.body ?? bytes(""))).toEqual({
    headers: [headers[0], ["content-type", "text/plain"]],
    payload: bytes("secret"),
  });
});
