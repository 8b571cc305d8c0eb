/** Gradual releases, from registration to rollback and promotion, on a node of their own. */
import * as restate from "@restatedev/restate-sdk";
import type { Page } from "playwright-core";
import type { DeploymentList } from "#core/api-types/registry";
import type { ReleaseReply } from "#core/api-types/releases";
import { NodeProcess } from "#fixtures/node-process";
import { type Deed, press, says } from "./deeds.ts";
import { post } from "./one-run.ts";
import { serveShop } from "./sample/services.ts";
import type { View } from "./views.ts";

type Version = "old" | "bad" | "good";

function cart(version: Version) {
  return restate.service({
    name: "Cart",
    handlers: {
      price: async (_: restate.Context, isHard: boolean) => {
        if (isHard && version === "bad") throw new restate.TerminalError("no price");
      },
      hold: async (context: restate.Context, differs: boolean) => {
        if (differs && version === "bad") await context.sleep(1);
        await context.run("reserve", () => 1);
        await context.awakeable().promise;
      },
      ...(version !== "old" && { discount: async () => {} }),
    },
  });
}

export async function openReleases() {
  const node = await NodeProcess.start({ name: "releases" });
  const [old, bad, good] = await Promise.all([
    serveShop([cart("old")]),
    serveShop([cart("bad")]),
    serveShop([cart("good")]),
  ]);
  const { admin, ingress } = node;
  await post(`${admin}/deployments`, { uri: old.uri });
  const get = async <T>(path: string) => (await fetch(`${admin}/${path}`)).json() as Promise<T>;
  return {
    admin,
    ingress,
    uris: { bad: bad.uri, good: good.uri },
    /** Runs that the bad deployment has begun. */
    held: [] as string[],
    price: (count: number, isHard: boolean) =>
      Promise.all(
        Array.from({ length: count }, () => post(`${ingress}/Cart/price`, isHard).catch(() => {})),
      ),
    async releaseAt(uri: string): Promise<ReleaseReply> {
      const { deployments } = await get<DeploymentList>("deployments");
      return get(`stet/releases/${deployments.find((each) => each.uri === `${uri}/`)?.id}`);
    },
    async close() {
      await node.dispose();
      for (const { server } of [old, bad, good]) server.close();
    },
  };
}

export type Releases = Awaited<ReturnType<typeof openReleases>>;

async function confirm(page: Page, name: string): Promise<void> {
  await press(page, `${name}…`);
  await press(page, name);
}

async function setShare(page: Page, percent: number): Promise<void> {
  await page.getByLabel("New share").fill(`${percent}`);
  await confirm(page, "Set the share");
  await says(page, `takes ${percent} % of the new calls`);
}

async function lacks(page: Page, text: string | RegExp): Promise<void> {
  if ((await page.locator("main").getByText(text).count()) > 0) throw new Error(`It says ${text}`);
}

const BEGIN: Deed<Releases> = {
  does: "registers a deployment in steps, and changes its share",
  refusal: 422,
  async run(page, scene, ui) {
    await page.goto(`${ui}deployments`);
    await page.getByLabel("New deployment").fill(scene.uris.bad);
    await page.getByLabel("It takes new calls").selectOption("steps");
    await page.getByLabel("Steps in %").fill("50, 10");
    await press(page, "Look at it");
    await says(page, "expected rising shares");
    await page.getByLabel("Steps in %").fill("10, 50");
    await press(page, "Look at it");
    await says(page, "It gets 10 % of new calls");
    await says(page, /Cart\/discount/);
    await press(page, "Register");
    await says(page, "Stet goes through 10, 50 % and then promotes it");
    await says(page, "100 successful calls of the new deployment; it has 0");
    await setShare(page, 100);
    for (const differs of [false, false, true])
      scene.held.push((await post(`${scene.ingress}/Cart/hold/send`, differs)).invocationId);
    await says(page, "3 waiting");
    await setShare(page, 50);
    await scene.price(60, false);
    await says(page, "Cart/price");
    await lacks(page, /old revision|Remove/);
  },
};

const ROLLBACK: Deed<Releases> = {
  does: "sees Stet roll a release back",
  async run(page, scene, ui) {
    await page.goto(`${ui}deployments`);
    await says(page, "1 release under way");
    await scene.price(200, true);
    await says(page, "ended with an error on the new deployment");
    await says(page, "3 runs still on code that was rolled back");
    await lacks(page, /Move to the newest|Could older runs/);
    await page.goto(`${ui}invocations/${scene.held[0]}`);
    await says(page, "The code of this run was rolled back");
    await lacks(page, "has newer code");
  },
};

const MOVE_BACK: Deed<Releases> = {
  does: "moves the runs of a rolled-back release back",
  async run(page, _, ui) {
    await page.goto(ui);
    await page.getByRole("link", { name: "The release of Cart" }).click();
    await press(page, "Check them");
    await says(page, "2 runs would continue with the old code");
    await confirm(page, "Move them back");
    await says(page, "2 runs moved back");
    await says(page, "1 run would break with the old code");
    await page.getByRole("link", { name: "1 run still on it" }).click();
    await says(page, "Cart/hold");
  },
};

const BY_HAND: Deed<Releases> = {
  does: "rolls a release back by hand, and promotes the next",
  async run(page, { admin, uris, releaseAt }, ui) {
    await page.goto(`${ui}deployments`);
    await page.getByLabel("New deployment").fill(uris.good);
    await page.getByLabel("It takes new calls").selectOption("share");
    await page.getByLabel("Roll back if").uncheck();
    await press(page, "Look at it");
    await press(page, "Register");
    await says(page, "takes 5 % of the new calls");
    await says(page, "Automatic rollback is off");
    await confirm(page, "Roll back");
    await says(page, "An operator rolled it back");
    const again = { uri: uris.good, force: true, release: { percent: 20 } };
    await post(`${admin}/deployments`, again);
    await page.reload();
    await says(page, "takes 20 % of the new calls");
    await confirm(page, "Promote");
    await says(page, "old revision 1");
    const { state } = await releaseAt(uris.good);
    if (state !== "promoted") throw new Error(`The release is ${state}`);
    await page.goto(ui);
    await says(page, "The release of Cart was promoted");
    await page.getByText("was rolled back by Stet").waitFor();
    if ((await page.locator(".release-news").count()) > 0) throw new Error("Old news is shown");
  },
};

/** Any answer with the status 403 is a problem here. It leaves the node closed to strangers. */
const ROLES: Deed<Releases> = {
  does: "sees a release as a reader, and with a limited token",
  async run(page, { admin, uris }, ui) {
    await page.goto("about:blank");
    await post(`${admin}/deployments`, { uri: uris.bad, force: true, release: { percent: 30 } });
    const path = `${admin}/stet/access/tokens`;
    const { token: root } = await post<{ token: string }>(path, { name: "a", roles: ["admin"] });
    const openAs = async (json: object): Promise<void> => {
      const headers = { "content-type": "application/json", authorization: `Bearer ${root}` };
      const created = await fetch(path, { method: "POST", headers, body: JSON.stringify(json) });
      const { token } = (await created.json()) as { readonly token: string };
      await page.setExtraHTTPHeaders({ authorization: `Bearer ${token}` });
      await page.goto(`${ui}deployments`);
      await says(page, "takes 30 % of the new calls");
    };
    await openAs({ name: "reader", roles: ["reader"] });
    await says(page, "Waits for");
    await lacks(page, /Promote…|Roll back…|New share|New deployment/);
    await openAs({ name: "team", roles: ["operator"], limits: { services: ["Cart"] } });
    await says(page, /\d+ waiting/);
    await lacks(page, /Waits for|Promote…|needs a token/);
  },
};

/** In their order: each leaves the node as the next one needs it. */
export const RELEASE_STORY: readonly (Deed<Releases> | View)[] = [
  BEGIN,
  { name: "release-running", path: "deployments", says: ["1 release under way", "Typical time"] },
  { name: "release-now", path: "", says: ["The release of Cart takes 50 % of new calls"] },
  ROLLBACK,
  { name: "release-rolled-back", path: "deployments", says: ["Stet rolled it back"] },
  { name: "release-now-rolled-back", path: "", says: ["The release of Cart was rolled back"] },
  MOVE_BACK,
  BY_HAND,
  ROLES,
];
