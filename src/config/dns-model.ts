/** The typed model of `<dns>` in userconfig.xml. Names are in lower case and have no final dot. */

export interface DnsName {
  readonly name: string;
  /** The addresses that the name has while the server `node` is primary. */
  readonly addresses: readonly { readonly node: string; readonly addr: string }[];
}

export interface DnsConfig {
  readonly zone: string;
  /** IP addresses, in the order in which they are tried. */
  readonly servers: readonly string[];
  readonly port: number;
  /** Only the path is part of the configuration. The secret is read when it is needed. */
  readonly keyFile: string;
  readonly ttlS: number;
  /** How long a server may take for one answer. */
  readonly timeoutMs: number;
  readonly names: readonly DnsName[];
}
