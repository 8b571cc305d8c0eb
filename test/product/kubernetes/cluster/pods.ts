/** Follows the pods of a namespace with one watch, and keeps the log of each container. */
import { appendFileSync, mkdirSync } from "node:fs";
import { get } from "node:http";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { API } from "./api.ts";

export interface Pod {
  readonly name: string;
  readonly uid: string;
  readonly address: string;
  readonly isRunning: boolean;
  readonly isDeleted: boolean;
  /** A pod that is being deleted does not count as ready. */
  readonly isReady: boolean;
  readonly restarts: number;
  /** This is the time from the start of its container until it was ready, in whole seconds. */
  readonly startSeconds: number;
}

interface PodObject {
  readonly metadata: { name: string; uid: string; deletionTimestamp?: string };
  readonly status: {
    podIP?: string;
    conditions?: { type: string; status: string; lastTransitionTime: string }[];
    containerStatuses?: {
      restartCount: number;
      state: { running?: { startedAt: string }; terminated?: object };
    }[];
  };
}

export class Pods {
  /** The watch calls these after each change of a pod. */
  readonly listeners = new Set<() => void>();
  /** These are the lines of all containers so far. */
  readonly logged: { readonly pod: Pod; readonly line: string }[] = [];
  readonly #pods = new Map<string, Pod>();
  readonly #followed = new Set<string>();
  readonly #url: string;
  readonly #folder: string;

  constructor(namespace: string, logFolder: string) {
    this.#url = `${API}/api/v1/namespaces/${namespace}/pods`;
    this.#folder = logFolder;
    mkdirSync(logFolder, { recursive: true });
    followLines(`${this.#url}?watch=true&timeoutSeconds=86400`, (line) => {
      const { type, object } = JSON.parse(line);
      if (type === "DELETED") this.#pods.delete(object.metadata.name);
      else this.#update(object);
      for (const listener of this.listeners) listener();
    });
  }

  all(): Pod[] {
    return [...this.#pods.values()].sort((a, b) => a.name.localeCompare(b.name));
  }

  /** Returns the pods of the StatefulSet. */
  nodes(): Pod[] {
    return this.all().filter(({ name }) => /^stet-\d+$/.test(name));
  }

  /** @throws Error if there is no such pod at the moment */
  get(name: string): Pod {
    const pod = this.#pods.get(name);
    if (pod === undefined) throw new Error(`There is no pod ${name}`);
    return pod;
  }

  #update({ metadata, status }: PodObject): void {
    const { state, restartCount = 0 } = status.containerStatuses?.[0] ?? {};
    const ready = status.conditions?.find(({ type }) => type === "Ready");
    const startedMs = Date.parse(state?.running?.startedAt ?? "");
    const pod = {
      name: metadata.name,
      uid: metadata.uid,
      address: status.podIP ?? "",
      isRunning: state?.running !== undefined,
      isDeleted: metadata.deletionTimestamp !== undefined,
      isReady: ready?.status === "True" && metadata.deletionTimestamp === undefined,
      restarts: restartCount,
      startSeconds: (Date.parse(ready?.lastTransitionTime ?? "") - startedMs) / 1_000,
    };
    this.#pods.set(pod.name, pod);
    this.#write("pods", `${new Date().toISOString()} ${JSON.stringify(pod)}`);
    const container = `${pod.uid} ${pod.restarts}`;
    if (!(pod.isRunning || state?.terminated) || this.#followed.has(container)) return;
    this.#followed.add(container);
    followLines(`${this.#url}/${pod.name}/log?follow=true`, (line) => {
      this.logged.push({ pod, line });
      this.#write(pod.name, line);
    });
  }

  #write(name: string, line: string): void {
    appendFileSync(join(this.#folder, `${name}.log`), `${line}\n`);
  }
}

function followLines(url: string, onLine: (line: string) => void): void {
  get(url, { agent: false }, (input) => {
    // The log of a deleted pod may break off.
    createInterface({ input })
      .on("line", onLine)
      .on("error", () => {});
  });
}
