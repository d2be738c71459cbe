/** Orders that servers received, in words for people. */
import type { AuditRecord } from '../../contract/answers/audit.ts';
import type { EventRecord } from '../../contract/agent.ts';
import { call, on, Refusal } from './api.ts';
import { plain } from './plain.ts';
import { may } from './session.ts';
import { duration } from './text.ts';

export interface GivenOrder extends AuditRecord {
  /** False for records of the event journal that are not orders. They count when the journal is read on. */
  readonly isOrder: boolean;
  /** False if the record does not tell how the order ended. */
  readonly hasOutcome: boolean;
}

function fromEvent(event: EventRecord): GivenOrder {
  const { seq, wallMs, node, module, kind, text, data } = event;
  const known = (value: unknown): string => (typeof value === 'string' ? value : '');
  return {
    ...{ seq, wallMs, node, module, order: text, details: {}, error: null },
    by: known(data['by']),
    from: known(data['from']),
    isOrder: kind === 'command' || kind === 'config',
    hasOutcome: false,
  };
}

/**
 * Returns a function that reads the audit of a server. Only administrators may read it, and older versions have
 * none. The event journal then says at least what was ordered.
 */
export function auditReader(): (
  node: string,
  after: number,
  limit: number,
) => Promise<readonly GivenOrder[]> {
  const withoutAudit = new Set<string>();
  return async (node, after, limit) => {
    const query = `after=${after}&limit=${limit}`;
    if (may('admin') && !withoutAudit.has(node)) {
      try {
        const records = await call<readonly AuditRecord[]>(on(node, `/audit?${query}`));
        return records.map((record) => ({ ...record, isOrder: true, hasOutcome: true }));
      } catch (error) {
        // If the audit has been read before, the numbers of the journal would not fit.
        const isMissing = error instanceof Refusal && [403, 404].includes(error.status);
        if (!isMissing || after > 0) throw error;
        withoutAudit.add(node);
      }
    }
    const events = await call<readonly EventRecord[]>(on(node, `/events?${query}`));
    return events.map(fromEvent);
  };
}

const verbs: Readonly<Record<string, string>> = {
  'POST start': 'Start',
  'POST stop': 'Stop',
  'POST restart': 'Restart the application',
  'POST stopstart': 'Stop and start',
  'POST forcestop': 'Force it to stop',
  'POST checker': 'Maintenance',
  'POST prim': 'Make it the primary',
  'POST second': 'Make it the secondary',
  'POST swap': 'Move to the other server',
  'POST failover': 'Automatic takeover',
  'POST verify': 'Compare both servers',
  'POST drill': 'Drill',
  'POST backup': 'Back up',
  'POST backups/rehearse': 'Rehearse the latest backup',
  'PUT backups/settings': 'Set up backups',
  'DELETE backups/settings': 'Turn backups off',
  'POST restore': 'Restore a backup',
  'POST inspect': 'Inspect',
  'POST risks': 'Decide on a risk',
  'POST drain': 'Drain',
  'POST power': 'Change the power',
  'POST resource': 'Report a resource',
  'PUT config': 'Change the configuration',
  'PUT package': 'Install',
  'DELETE ': 'Uninstall',
  'POST quarantine/restore': 'Restore files',
  'POST prerequisites': 'Check what the servers need',
};

const others: Readonly<Record<string, string>> = {
  'POST /watch': 'Watch a service',
  'PUT /cluster/arbiter': 'Choose the arbiter',
  'POST /cluster/arbiter/retest': 'Test the bucket again',
  'POST /cluster/witness': 'Add a witness',
  'PUT /cluster/console/oidc': 'Change the login by a provider',
  'POST /cluster/console/certificate': 'Change the certificate of the console',
  'POST /doctor/bundle': 'Collect files for a bug report',
  'POST /trace': 'Trace the packets of a virtual IP',
  'PUT /cluster/config': 'Change the configuration of the cluster',
  'POST /cluster/tokens': 'Allow a server to join',
  'POST /cluster/keys/renew': 'Renew the keys of the cluster',
  'POST /cluster/keys/admit': 'Admit the key of a member',
  'POST /cluster/keys/next': 'Make the next key of the server',
  'PUT /cluster/keys/next': 'Use the next key of the server',
  'POST /cluster/join': 'Join the cluster',
  'POST /console/session': 'Log in',
  'DELETE /console/session': 'Log out',
  'PUT /console/password': 'Set a password',
  'POST /alerts/test': 'Raise a test alert',
  'POST /alerts/channels/test': 'Test the channels for alerts',
  'PUT /alerts/silence': 'Silence alerts',
  'PUT /alerts/secret': 'Change the secret of a channel',
  'POST /cluster/readers': 'Issue a certificate that may only read',
  'POST /evacuate': 'Evacuate the server',
  'POST /evacuate/undo': 'End the evacuation',
  'POST /upgrade': 'Restart for an upgrade',
  'POST /cluster/remove': 'Remove a server',
  'POST /cluster/leave': 'Leave the cluster',
  'POST /cluster/rename': 'Rename a server',
  'PUT /cluster/rename/step': 'Take part in renaming a server',
  'PUT /cluster/authority': 'Receive the key of the cluster CA',
  'POST /cluster/authority/move': 'Hand over the key of the cluster CA',
  'POST /shutdown': 'Stop the agent',
};

/** Returns what was ordered, such as `Start`. What has no words of its own is shown as it was sent. */
export function wordsFor({ order }: GivenOrder): string {
  const [, method = '', path = ''] = /^(\w+) \/modules\/[^/]+\/?(.*)$/.exec(order) ?? [];
  const [, about = '', name = '', what = ''] = /^(\w+) \/people\/([^/]+)\/?(.*)$/.exec(order) ?? [];
  if (about !== '') {
    const person = plain(decoded(name));
    if (what === 'invitation') return `Invite ${person}`;
    if (what === 'logout') return `Log out ${person}`;
    return about === 'DELETE' ? `Remove ${person}` : `Change the role of ${person}`;
  }
  const [, all = '', module = '', part = ''] =
    /^(\w+) \/cluster\/modules\/([^/]+)\/?(.*)$/.exec(order) ?? [];
  if (all !== '') {
    const name = plain(decoded(module));
    if (part === 'config') return `Change the configuration of ${name}`;
    return part === '' ? `Add ${name}` : `Check ${name}`;
  }
  return verbs[`${method} ${path}`] ?? others[order] ?? plain(order);
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** Returns the details of an order, such as `sync: yes`. What was not asked for is left out. */
export function detailsOf({ details }: GivenOrder): string {
  return Object.entries(details)
    .filter(([name, value]) => value !== false || name === 'on')
    .map(([name, value]) => {
      if (name === 'forMs') return `for ${duration(Number(value))}`;
      const text = typeof value === 'string' ? value : JSON.stringify(value);
      return `${name}: ${value === true ? 'yes' : value === false ? 'no' : plain(text)}`;
    })
    .join(', ');
}
