/** The part of the package net-snmp that Holdfast uses. The package has no types of its own. */
declare module 'net-snmp' {
  import type { EventEmitter } from 'node:events';

  export interface Varbind {
    readonly oid: string;
    readonly type: number;
    readonly value: Buffer | number;
  }

  export interface SessionOptions {
    readonly version: number;
    readonly transport: 'udp4' | 'udp6';
    readonly port: number;
    readonly trapPort: number;
    readonly retries: number;
    readonly timeout: number;
  }

  export interface User {
    readonly name: string;
    readonly level: number;
    readonly authProtocol: number;
    readonly authKey: string;
    readonly privProtocol: number;
    readonly privKey: string;
  }

  type Notify = (
    oid: string,
    varbinds: readonly Varbind[],
    options: { upTime: number },
    done: (error: Error | null) => void,
  ) => void;

  export interface Session extends EventEmitter {
    readonly inform: Notify;
    readonly trap: Notify;
    close(): void;
  }

  const snmp: {
    readonly Version2c: number;
    readonly Version3: number;
    readonly ObjectType: Readonly<Record<'Integer' | 'OctetString', number>>;
    readonly SecurityLevel: Readonly<Record<'authPriv', number>>;
    readonly AuthProtocols: Readonly<Record<'sha' | 'sha256' | 'sha512', number>>;
    readonly PrivProtocols: Readonly<Record<'aes', number>>;
    createSession(host: string, community: string, options: SessionOptions): Session;
    createV3Session(host: string, user: User, options: SessionOptions): Session;
  };
  export default snmp;
}
