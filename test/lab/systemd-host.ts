/** Programs outside this repository import the lab's systemd server from this path. */
export * from '../support/lab/systemd-host.ts';
