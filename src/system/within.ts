/** Compares paths by their text alone. */
export const isWithin = (path: string, folders: readonly string[]): boolean =>
  folders.some((folder) => folder === '/' || path === folder || path.startsWith(`${folder}/`));
