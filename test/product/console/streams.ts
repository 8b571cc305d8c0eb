/** The page of streams, while a step is retried. */
import { chat, openAnswer, postJson, sendToChat } from "#fixtures/chat-service";
import type { Deed } from "./deeds.ts";
import { HOSTILE } from "./sample/hostile.ts";
import { serveShop } from "./sample/services.ts";
import { waitForText } from "./visitor.ts";

const STREAM = "@acme/chat/<b>é?#%2F";

export const WATCH_STREAM: Deed = {
  does: "watches a stream whose step is retried",
  async run(page, { admin, ingress }, ui) {
    const { server, uri } = await serveShop([chat]);
    const { id: deployment } = JSON.parse(await postJson(`${admin}/deployments`, { uri }));
    try {
      const answer = await openAnswer(ingress, STREAM);
      await page.goto(`${ui}invocations/${await sendToChat(ingress, "listen", STREAM)}`);
      await page.getByRole("link", { name: STREAM, exact: true }).click();
      await answer.run("Do not", { delta: " ship" });
      await waitForText(page, "Do not ship");
      await answer.run("Yes, ", HOSTILE.markup);
      await waitForText(page, `Yes, ${HOSTILE.markup}`);
      const text = await page.getByRole("log").textContent();
      if (text !== `Yes, ${HOSTILE.markup}`) throw new Error(`It shows ${text}`);
      await page.getByLabel("Show discarded text").check();
      await page.locator(".gone", { hasText: "Do not" }).waitFor();
      await answer.commit();
      await page.goto(`${ui}invocations/${answer.id}?step=1`);
      await page.getByRole("link", { name: "Open the stream" }).click();
      await waitForText(page, "closed, 5 messages");
    } finally {
      await fetch(`${admin}/deployments/${deployment}?force=true`, { method: "DELETE" });
      server.close();
    }
  },
};
