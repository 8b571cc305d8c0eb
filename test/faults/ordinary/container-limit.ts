// Loaded into a node with `--import`: reports the memory limit of a container, which the URL's
// parameter `bytes` gives. Nothing enforces the limit, so the scenario has to check the peak.
import process from "node:process";

const bytes = Number(new URL(import.meta.url).searchParams.get("bytes"));
process.constrainedMemory = () => bytes;
