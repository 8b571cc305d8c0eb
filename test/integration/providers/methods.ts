/** Lists each method of the pinned clients that asks a model over HTTP. */
import { createAnthropic } from "@ai-sdk/anthropic";
import { createGoogleGenerativeAI } from "@ai-sdk/google";
import { createOpenAI } from "@ai-sdk/openai";
import Anthropic from "@anthropic-ai/sdk";
import { GoogleGenAI } from "@google/genai";
import * as ai from "ai";
import OpenAI, { AzureOpenAI } from "openai";

/** `api` is the start of the names of its provider's cases. */
type Method = [name: string, api: string, ask: (baseURL: string) => Promise<unknown>];

/** A row has the paths of some methods, and their arguments. */
type Row = readonly [paths: string, ...parameters: unknown[]];

const apiKey = "mock";
const model = "mock";
const prompt = "Hi";
const messages = [{ role: "user", content: prompt }];
const chat = { model, messages, max_tokens: 9, tools: [] };
const input = { model, input: prompt };
const file = new File(["a"], "a.png");
const media = { model, prompt, file, image: file, video: { id: "a" } };
const run = { assistant_id: "a", thread_id: "a", tool_outputs: [] };

const OPENAI: Row[] = [
  ["responses.create responses.parse responses.stream responses.compact", input],
  ["responses.inputTokens.count beta.responses.inputTokens.count", input],
  ["beta.responses.create beta.responses.compact decisions.create", input],
  ["responses.create beta.responses.create", { ...input, stream: true }],
  ["beta.agents.sessions.create live.create realtime.clientSecrets.create", input],
  ["beta.agents.sessions.events.create beta.agents.sessions.events.stream", "a", { events: [] }],
  ["beta.agents.automations.invocations.create evals.runs.create vectorStores.search", "a", {}],
  ["chat.completions.create chat.completions.parse chat.completions.stream", chat],
  ["chat.completions.runTools completions.create", chat],
  ["embeddings.create moderations.create audio.speech.create batches.create", input],
  ["images.generate images.edit images.createVariation contentProvenanceChecks.create", media],
  ["audio.transcriptions.create audio.translations.create audio.voices.create", media],
  ["videos.create videos.edit videos.extend", media],
  ["videos.remix", "a", { prompt }],
  ["fineTuning.jobs.create fineTuning.alpha.graders.run", input],
  ["beta.threads.createAndRun beta.threads.createAndRunPoll beta.threads.createAndRunStream", run],
  ["beta.threads.runs.create beta.threads.runs.createAndPoll beta.threads.runs.stream", "a", run],
  ["beta.threads.runs.submitToolOutputs beta.threads.runs.submitToolOutputsStream", "a", run],
];

const ANTHROPIC: Row[] = [
  ["beta.messages.create beta.messages.parse beta.messages.stream", chat],
  ["beta.messages.toolRunner beta.messages.countTokens", chat],
  ["beta.sessions.create beta.dreams.create", {}],
  ["beta.sessions.events.send beta.sessions.events.stream beta.deployments.run", "a", {}],
  ["messages.create messages.parse messages.stream messages.countTokens", chat],
  ["messages.create beta.messages.create", { ...chat, stream: true }],
  ["messages.batches.create beta.messages.batches.create", { requests: [] }],
];

const contents = { model, contents: prompt };
const GOOGLE: Row[] = [
  ["interactions.create", input, { maxRetries: 0 }],
  ["interactions.create", { ...input, stream: true }, { maxRetries: 0 }],
  ["interactions.create", { ...input, background: true }, { maxRetries: 0 }],
  ["interactions.get triggers.run", "a", {}, { maxRetries: 0 }],
  ["voices.create", {}, { maxRetries: 0 }],
  ["models.generateContent models.generateContentStream", contents],
  ["models.embedContent models.countTokens", contents],
  ["chat.sendMessage chat.sendMessageStream", { message: prompt }],
  ["caches.create", { model, config: { contents: prompt } }],
  ["batches.create", { model, src: [{ contents: prompt }] }],
  ["batches.createEmbeddings", { model, src: { inlinedRequests: { contents: prompt } } }],
];

const image = { imageBytes: "YQ==" };
const VERTEX: Row[] = [
  ["models.generateContent models.computeTokens", contents],
  ["models.generateImages models.editImage", { model, prompt, referenceImages: [] }],
  ["models.generateVideos", { model, source: { prompt } }],
  ["models.upscaleImage", { model, image, upscaleFactor: "x2" }],
  ["models.recontextImage models.segmentImage", { model, source: { prompt, image } }],
];

function google(baseUrl: string, vertexai: boolean): object {
  const client = new GoogleGenAI({ apiKey, vertexai, httpOptions: { baseUrl } });
  return Object.assign(client, { chat: client.chats.create({ model }) });
}

function call(owner: object, path: string, ...parameters: unknown[]): unknown {
  const [name = "", ...rest] = path.split(".");
  const member = Reflect.get(owner, name);
  if (rest.length > 0) return call(member, rest.join("."), ...parameters);
  return Reflect.apply(member, owner, parameters);
}

/** Reads an answer to its end, as the manual says for the streams of the AI SDK. */
async function finish(started: unknown): Promise<void> {
  const answer = Object(await started);
  if ("done" in answer) return await answer.done();
  for await (const part of answer.fullStream ?? answer.stream ?? answer) {
    if (part.type === "error") throw part.error;
  }
}

function methodsOf(api: string, client: string, rows: Row[], create: (url: string) => object) {
  return rows.flatMap(([paths, ...parameters]) =>
    paths
      .split(" ")
      .map<Method>((path) => [
        `${client}'s ${path}`,
        api,
        async (baseURL) => finish(call(create(baseURL), path, ...parameters)),
      ]),
  );
}

const schema = ai.jsonSchema({ type: "object", properties: {} });
const audio = new Uint8Array(4);
const questions = { a: { type: "boolean", instructions: prompt } };
const TEXT = "generateText streamText experimental_streamTextLowMemory generateObject streamObject";

/** A row has functions of the AI SDK, their kinds of models by provider, and their options. */
const AI_SDK: [string, Record<string, string>, object][] = [
  [
    TEXT,
    { openai: "responses chat completion", anthropic: "messages", google: "chat interactions" },
    { prompt, schema, maxOutputTokens: 9 },
  ],
  [
    "embed embedMany",
    { openai: "embedding", google: "embedding" },
    { value: prompt, values: [prompt] },
  ],
  ["generateImage", { openai: "image", google: "image" }, { prompt }],
  ["generateSpeech", { openai: "speech", google: "speech" }, { text: prompt }],
  ["transcribe", { openai: "transcription", google: "transcription" }, { audio }],
  ["experimental_generateVideo experimental_startVideo", { google: "video" }, { prompt }],
  [
    "experimental_decide",
    { openai: "decisionModel", anthropic: "decisionModel", google: "decisionModel" },
    { state: prompt, questions },
  ],
  [
    "experimental_extract",
    { openai: "extractionModel", anthropic: "extractionModel", google: "extractionModel" },
    { state: prompt, fields: { a: { type: "text", instructions: prompt } } },
  ],
];

const PROVIDERS: Record<string, (options: { apiKey: string; baseURL: string }) => object> = {
  openai: createOpenAI,
  anthropic: createAnthropic,
  google: createGoogleGenerativeAI,
};

function aiMethod(name: string, api: string, kind: string, options: object): Method {
  async function ask(baseURL: string) {
    const provider = PROVIDERS[api]?.({ apiKey, baseURL }) ?? {};
    const given = { ...options, maxRetries: 0, onError() {} };
    if (kind === "batch") return await finish(call(ai, name, { ...given, provider }));
    const modelId = api === "google" ? "gemini-mock" : model;
    await finish(call(ai, name, { ...given, model: call(provider, kind, modelId) }));
  }
  return [`the AI SDK's ${name} with ${api}.${kind}`, api, ask];
}

const batch = { requests: [{ id: "a", type: "text", model, prompt }] };
const clientOptions = (baseURL: string) => ({ apiKey, baseURL, maxRetries: 0 });

export const METHODS: readonly Method[] = [
  ...methodsOf("openai", "OpenAI", OPENAI, (url) => new OpenAI(clientOptions(url))),
  ...methodsOf("openai", "Azure", OPENAI.slice(0, 1), (url) => {
    return new AzureOpenAI({ ...clientOptions(url), apiVersion: "1" });
  }),
  ...methodsOf("anthropic", "Anthropic", ANTHROPIC, (url) => new Anthropic(clientOptions(url))),
  ...methodsOf("google", "Google", GOOGLE, (url) => google(url, false)),
  ...methodsOf("google", "Vertex", VERTEX, (url) => google(url, true)),
  ...AI_SDK.flatMap(([names, kinds, options]) =>
    names
      .split(" ")
      .flatMap((name) =>
        Object.entries(kinds).flatMap(([api, each]) =>
          each.split(" ").map((kind) => aiMethod(name, api, kind, options)),
        ),
      ),
  ),
  ...Object.keys(PROVIDERS).map((api) => aiMethod("experimental_startBatch", api, "batch", batch)),
];
