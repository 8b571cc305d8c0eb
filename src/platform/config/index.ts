/**
 * The configuration of a node: the schema by section, the defaults, and the layers of file,
 * environment and flags. Key names are Restate's. Units are parsed here, so that other code sees
 * only numbers with the unit in their name.
 *
 * The loader does no I/O itself. The caller supplies the environment and the functions that access
 * files, loads the configuration once, and passes its sections to the components.
 */
export { formatByteSize, parseByteSize } from "./byte-size.ts";
export type { FeatureConfiguration, StetConfiguration } from "./configuration.ts";
export { ConfigurationError } from "./configuration-error.ts";
export { dumpConfiguration } from "./dump.ts";
export { fileMayExist } from "./has-file.ts";
export { encodeFolderName } from "./leaf.ts";
export type { ListenerConfiguration } from "./listener.ts";
export type { ConfigurationSources, LoadedConfiguration } from "./load.ts";
export { loadConfiguration } from "./load.ts";
export { PEERS_WITHOUT_TLS_FILE } from "./own-certificate.ts";
export { formerPresetPrecedencesOf } from "./presets.ts";
export { maskDestination, STORE_URL_FORMS } from "./snapshots-section.ts";
export { suggestKey } from "./suggestion.ts";
