import { describe, expect, test, vi } from "vitest";
import { guardLinks } from "#api/ingress/guards/link-guard";
import { clientOf, ID, requestOf } from "./support.ts";

function open(isLinked: boolean, kind = "done") {
  const [inner, onOutside] = [clientOf({ kind }), vi.fn()];
  const search = vi.fn(async () => ({ isLinked, checkedLength: 4 }));
  return { client: guardLinks(inner, { search }, onOutside), inner, search, onOutside };
}

describe.each([
  ["append-signal", { signal: 17 }],
  ["complete-promise", { promise: "p" }],
])("%s", (kind, wait) => {
  const request = requestOf(kind, wait);

  test("passes without a link, and says how far the search has read", async () => {
    const { client, inner, search } = open(false);

    expect(await client.request(ID, request)).toEqual({ kind: "done" });
    expect(search.mock.calls).toEqual([[{ invocationId: ID, ...wait }]]);
    expect(inner.request).toHaveBeenCalledWith(ID, { ...request, checkedLength: 4 }, undefined);
  });

  test("is refused and reported if there is a link", async () => {
    const { client, inner, onOutside } = open(true);

    await expect(client.request(ID, request)).rejects.toThrow("only through that link");
    expect(onOutside).toHaveBeenCalledOnce();
    expect(inner.request).not.toHaveBeenCalled();
  });

  test("gives up after ten searches that a new link has overtaken", async () => {
    const { client, search } = open(false, "state-changed");

    await expect(client.request(ID, request)).rejects.toThrow("keeps making links");
    expect(search).toHaveBeenCalledTimes(10);
  });
});

test.each([requestOf("append-signal", { signal: "named" }), requestOf("cancel-invocation")])(
  "$kind passes if it cannot have a link",
  async (request) => {
    expect(await open(true).client.request(ID, request)).toEqual({ kind: "done" });
  },
);
