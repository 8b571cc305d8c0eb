import { expect, test, vi } from "vitest";
import { ResolvedTarget } from "../../../../cluster/transport/resolved-target.ts";

test("a resolver announces its addresses once and later, unless it is destroyed", async () => {
  const listener = vi.fn();
  const create = () => new ResolvedTarget({ path: "80,::1,127.0.0.1" }, listener);
  const [target, destroyed] = [create(), create()];
  destroyed.destroy();

  for (const each of [target, target, destroyed]) each.updateResolution();
  expect(listener).not.toHaveBeenCalled();
  await Promise.resolve();

  const value = ["::1", "127.0.0.1"].map((host) => ({ addresses: [{ host, port: 80 }] }));
  expect(listener.mock.calls).toEqual([[{ ok: true, value }, {}, null, ""]]);
});
