// Vitest runs this in its own process, which has a network. The workers have loopback alone.
import { fetchJars } from "./jars.ts";

export async function setup(): Promise<void> {
  await fetchJars();
}
