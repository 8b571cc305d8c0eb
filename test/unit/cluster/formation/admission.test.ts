import { expect, test } from "vitest";
import { encodeJson } from "#base/json-bytes";
import { NodeAdmission } from "../../../../cluster/formation/admission.ts";
import { stub } from "../../stub.ts";
import { errorWithCode } from "../fakes.ts";

test.each([
  ["NODE_UNREACHABLE", /Correct its advertised-address$/],
  ["CALL_TIMED_OUT", /advertised-address, or wait if the network is slow$/],
])("a new node whose address gives %s is told the remedy", async (code, remedy) => {
  const calls = { callAddress: () => Promise.reject(errorWithCode(code)) };
  const admission = new NodeAdmission(stub({ calls, metadata: { get() {} } }));

  await expect(admission.answer(encodeJson({ nodeName: "n2", address: "n2:1" }))).rejects.toThrow(
    remedy,
  );
});
