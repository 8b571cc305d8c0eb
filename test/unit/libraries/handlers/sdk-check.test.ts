// Each case changes one private part of the real SDK, as a later version might.
import { afterEach, expect, test, vi } from "vitest";
import { checkSdk } from "#libraries/handlers/sdk-check";

type Methods = Record<string, (...parameters: unknown[]) => unknown>;

const dist = new URL(".", import.meta.resolve("@restatedev/restate-sdk/fetch"));
const { ContextImpl } = await import(`${dist}context_impl.js`);
const { WasmVM } = await import(`${dist}endpoint/handlers/vm/sdk_shared_core_wasm_bindings.js`);
const core: Methods = WasmVM.prototype;
const context: Methods = ContextImpl.prototype;

afterEach(() => void vi.restoreAllMocks());

test("the installed SDK passes", async () => {
  await expect(checkSdk()).resolves.toBeUndefined();
});

test("a process asks for the SDK's version once, however many services it defines", async () => {
  // Other files of this process may have used the shared module already.
  const fresh = `${import.meta.resolve("#libraries/handlers/sdk-check")}?fresh`;
  const { requireKnownSdk } = await import(fresh);
  const requests = vi.spyOn(globalThis, "Request");

  for (let service = 0; service < 3; service++) requireKnownSdk();

  expect(requests).toHaveBeenCalledOnce();
});

test.each([
  ["do_progress", core, () => "Done", 'its core answers "Done"'],
  ["do_progress", core, () => "WaitExternalProgress", "it does not read a journal"],
  ["is_completed", core, () => false, "it does not read a journal"],
  ["isProcessing", context, () => true, "it does not report a replay"],
  ["isProcessing", context, () => false, "it does not announce a run"],
  ["notify_error", core, () => undefined, "it does not end a call"],
  ["sys_sleep", core, () => ({ handle: 9 }), "does not know this version"],
  ["take_notification", core, () => ({ Success: Uint8Array.of(56) }), "it does not replay a run"],
])("an SDK whose %s differs is refused: %#", async (name, owner, changed, problem) => {
  vi.spyOn(owner, name).mockImplementation(changed);

  const check = checkSdk();

  await expect(check).rejects.toThrow(problem);
  await expect(check).rejects.toThrow("Install version 1.18.4");
});

test.each(["sys_write_output_failure", "notify_error"])(
  "an SDK without %s is refused",
  async (name) => {
    const original = core[name];
    Object.assign(core, { [name]: undefined });
    try {
      await expect(checkSdk()).rejects.toThrow(`it has no coreVm.${name}. Install version`);
    } finally {
      Object.assign(core, { [name]: original });
    }
  },
);
