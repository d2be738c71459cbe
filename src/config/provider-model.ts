/** Who moves the addresses of a mirror or a float. See docs/operate/providers.md. */
export interface ProviderConfig {
  readonly type: 'script' | 'aws' | 'hetzner';
  /** The name of the secret with the credentials. Empty for a script that needs none. */
  readonly secret: string;
  /** The URL of the API, without a final slash. Empty for a script. */
  readonly endpoint: string;
  readonly region: string;
  /** Empty stands for all that have a route for the address. */
  readonly routeTables: readonly string[];
  /** What the provider calls a server or its interface, by node id. Others are looked up. */
  readonly ids: Readonly<Record<number, string>>;
  readonly checks: boolean;
  readonly validates: boolean;
  /** The longest time between two checks. */
  readonly intervalMs: number;
  /** The first and the longest pause between attempts. */
  readonly pauses: { readonly firstMs: number; readonly lastMs: number };
}
