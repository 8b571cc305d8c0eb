import { expect, test } from "vitest";
import { failureOf, type InvocationStatus } from "#core/model/index";
import { bytes } from "#fixtures/partition-commands";
import { ContentDecryptor } from "#security/encryption/decrypt-contents";
import { Encryptor } from "#security/encryption/encryptor";
import { activateKeys, createKeyDocument, keyRingOf } from "#security/encryption/key-document";
import { stub } from "../../stub.ts";

const encryptor = new Encryptor(
  keyRingOf(activateKeys(createKeyDocument("master", 0), true)),
  true,
);
const decryptor = new ContentDecryptor(encryptor);
const failure = failureOf(500, encryptor.encryptText(undefined, "no bank"));
const plain = { failure: { message: "no bank" } };

test.each([
  [{ kind: "invoked", retry: { cause: { failure } } }, { retry: { cause: plain } }],
  [{ kind: "invoked", retry: {} }, { retry: { cause: undefined } }],
  [{ kind: "invoked" }, { kind: "invoked" }],
  [{ kind: "completed", result: { kind: "failure", failure } }, { result: plain }],
])("a list shows the failures of retries and results (%#)", (status, shown) => {
  expect(decryptor.listed(stub(status))).toMatchObject(shown);
});

test("a list leaves a successful result encrypted", () => {
  const result = { kind: "success", value: encryptor.encrypt(undefined, bytes("a")) };
  const status = stub<InvocationStatus>({ kind: "completed", result });

  expect(decryptor.listed(status)).toBe(status);
});
