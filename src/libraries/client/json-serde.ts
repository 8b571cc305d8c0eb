/** The serde for calls of built-in services, which take JSON whatever serde a service uses. */
export const JSON_SERDE = {
  contentType: "application/json",
  serialize: (value: unknown): Uint8Array => new TextEncoder().encode(JSON.stringify(value)),
  deserialize: <T>(bytes: Uint8Array): T => JSON.parse(new TextDecoder().decode(bytes)) as T,
};

export const JSON_SERDES = { inputSerde: JSON_SERDE, outputSerde: JSON_SERDE };
