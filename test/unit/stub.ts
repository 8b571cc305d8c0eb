type Members<T> = { readonly [Name in keyof T]?: unknown };

/** Stands in for a large value or collaborator, with only the members that the code reads. */
export function stub<T>(members: NoInfer<Members<T>>): T {
  return members as T;
}
