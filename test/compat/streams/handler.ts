// A deployment whose step passes on the words of a model. It runs apart, to be killed.
import process from "node:process";
import * as restate from "@restatedev/restate-sdk";
import { streamOf } from "stet/client";

const { INGRESS_URL: url, MODEL_URL: modelUrl = "" } = process.env;

const writer = restate.object({
  name: "Writer",
  handlers: {
    share: (context: restate.ObjectContext) => streamOf(context, context.key).share(),
    answer: (context: restate.ObjectContext) =>
      streamOf(context, context.key, { url }).run("ask model", async ({ append, signal }) => {
        const { body } = await fetch(modelUrl, { signal });
        const words: string[] = [];
        for await (const word of body?.pipeThrough(new TextDecoderStream()) ?? []) {
          append(word);
          words.push(word);
        }
        return words;
      }),
  },
});

await restate.serve({ services: [writer] });
