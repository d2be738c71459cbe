/** What the test of markers and its program on a server share. */

/** Only root can enter this folder. Each link has its own marker there, which tells which one was followed. */
export const markers = '/opt/markers';
/** The content of each marker begins with this. */
export const secret = 'for-root-only';

/**
 * What takes the place of a file or folder: a link to a marker, a marker program, a text that is the
 * way to a folder of such programs, or nothing.
 */
export type Substitute = 'link' | 'program' | 'pointer' | 'gap';

export interface Owned {
  readonly path: string;
  readonly uid: number;
  readonly isFolder: boolean;
  /** True for a file so short that a script may take it for a name. */
  readonly isShort: boolean;
  /** The number of the account's folders above it. */
  readonly depth: number;
}

export type Order =
  | { readonly verb: 'list'; readonly places: readonly string[] }
  | { readonly verb: 'replace'; readonly paths: readonly Owned[]; readonly by: Substitute }
  | { readonly verb: 'makeMarkers' | 'addLinks' | 'putBack'; readonly paths: readonly Owned[] }
  | { readonly verb: 'check' };
