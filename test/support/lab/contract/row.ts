/** What the contract test must know about an application. The texts are shell scripts. */
import type { Package } from '../systemd-host.ts';

export const vip = '10.50.1.1';

export interface Row {
  readonly mode: 'mirror' | 'farm' | 'float' | 'light';
  readonly packages: readonly Package[];
  /** Configures the application on each server, as its administrator has done before. */
  readonly given?: string;
  /** Directories that must be moved to a real disk, because the overlay of a server's root cannot hold a mirror. */
  readonly onDisk?: string;
  /** The units that run on each server before the set-up. */
  readonly running?: string;
  /** The arguments of the one `holdfast` command that sets it up. */
  readonly command: string;
  /** Creates accounts and tables on the first server, as soon as the application runs there. */
  readonly fill?: string;
  /** Stores the number $N at $HOST, or only asks for a page. It succeeds if the application has confirmed that. */
  readonly request: string;
  /** Prints the numbers that are stored at $HOST. */
  readonly stored?: string;
  /** Matches the command lines of the processes to kill. */
  readonly processes: RegExp;
  /** Matches the processes to freeze, if they are others. Null for a template that knows no application. */
  readonly frozen?: RegExp | null;
  /** The risk that they cause, if clients do not need them, so that nothing is restarted. */
  readonly frozenRisk?: RegExp;
  /** No sandbox can run it, so only the power cut proves its standby. */
  readonly isUnconfinable?: boolean;
  /** Prepares a host outside the cluster. */
  readonly remote?: string;
  /** A transfer that the client begins before the power cut, and that must be intact after the swap. */
  readonly transfer?: { readonly begin: string; readonly verify: string };
}

/** Returns what runs on each server before the application does. */
export const preparation = ({ given = '', onDisk = '' }: Row): string => `${given}
  for dir in ${onDisk}; do
    cp -a --parents $dir /srv; echo "/srv$dir $dir none bind,private" >>/etc/fstab; mount $dir
  done`;

export const curl = `curl -fsS --noproxy '*'`;

/** The client has these addresses too, so that a farm gives some of them to each server. */
export const clientAddresses = '$(seq -f 10.50.2.%g 8)';

export const fromAllAddresses = (url: string): string =>
  `for from in ${clientAddresses}; do ${curl} -k --interface $from ${url}; done`;

export const unit = (name: string, ...settings: string[]): string =>
  `printf '%s\\n' '[Service]' '${settings.join("' '")}' '[Install]' WantedBy=multi-user.target >/etc/systemd/system/${name}.service
  systemctl daemon-reload`;

/** Writes the program /cgi-bin/run for the web server of BusyBox. */
export const cgi = (root: string, script: string): string =>
  `mkdir -p ${root}/cgi-bin; echo ok >${root}/index.html
  printf '%s\\n' '#!/bin/sh' '${script}' >${root}/cgi-bin/run; chmod +x ${root}/cgi-bin/run`;
