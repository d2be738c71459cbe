/** Reads the channels in `<alerts>` of cluster.xml. */
import type { ChannelConfig, MailChannel, SnmpChannel, WebhookChannel } from './alerts-model.ts';
import type { Fields } from './fields.ts';
import { hostName, isLoopback, parseAddress, whyNotHost } from './values.ts';
import type { Element } from './xml.ts';

const mailPorts = { on: 587, implicit: 465, off: 25 } as const;
/** RFC 3414 allows no longer user names. */
const snmpUserBytesMax = 32;

export const isChannel = ({ name }: Element): boolean => name !== 'route' && name !== 'beat';

/** Reads an element for which `isChannel` is true. */
export function readChannel(element: Element, fields: Fields): ChannelConfig {
  const name = fields.text(element, 'name');
  switch (element.name) {
    case 'mail':
      return readMail(element, name, fields);
    case 'snmp':
      return readSnmp(element, name, fields);
    case 'webhook':
      return readWebhook(element, name, fields);
    case 'exec':
      return { kind: 'exec', name, secret: null, path: pathOf(element, 'path', fields) ?? '' };
    default:
      return { kind: 'journald', name, secret: null };
  }
}

/** Returns the different entries of a list. Reports an error if there is none. */
export function listOf(element: Element, attribute: string, fields: Fields): string[] {
  const entries = fields.text(element, attribute).match(/[^\s,;]+/g) ?? [];
  if (entries.length === 0) {
    const values = { attribute, element: element.name };
    fields.problems.error('HF-CONFIG-202', fields.line(element, attribute), values);
  }
  return [...new Set(entries)];
}

function readMail(element: Element, name: string, fields: Fields): MailChannel {
  const host = hostOf(element, fields);
  const given = fields.oneOf(element, 'tls', ['on', 'implicit', 'off']);
  const port = fields.given(element, 'port') ? fields.int(element, 'port') : mailPorts[given];
  const usual = port === mailPorts.implicit ? 'implicit' : 'starttls';
  const tls = given === 'on' ? usual : given;
  const user = fields.text(element, 'user') || null;
  const from = fields.text(element, 'from');
  const to = listOf(element, 'to', fields);
  checkMailAddresses(element, 'from', [from], fields);
  checkMailAddresses(element, 'to', to, fields);
  if (user === null) refuse(element, 'secret', 'without user="…"', fields);
  if (tls === 'off') refuse(element, 'ca', 'with tls="off"', fields);
  if (tls === 'off' && user !== null && !isOwnHost(host)) {
    fields.problems.warning('HF-CONFIG-211', fields.line(element, 'tls'), { name, host });
  }
  const secret = user === null ? null : fields.text(element, 'secret') || name;
  const ca = pathOf(element, 'ca', fields);
  return { kind: 'mail', name, secret, host, port, tls, ca, from, to, user };
}

function checkMailAddresses(
  element: Element,
  attribute: string,
  addresses: readonly string[],
  fields: Fields,
): void {
  const form = /^[\w.!#$%&'*+/=?^`{|}~-]+@[\p{L}\p{N}_-]+(?:\.[\p{L}\p{N}_-]+)*$/u;
  for (const value of addresses.filter((address) => !form.test(address))) {
    fields.problems.error('HF-CONFIG-204', fields.line(element, attribute), { attribute, value });
  }
}

function readSnmp(element: Element, name: string, fields: Fields): SnmpChannel {
  const user = fields.text(element, 'user');
  const type = fields.oneOf(element, 'type', ['inform', 'trap']);
  const auth = fields.oneOf(element, 'auth', ['sha256', 'sha1', 'sha512']);
  const version = fields.text(element, 'version') || (user === '' ? '2c' : '3');
  if (version === '2c') {
    refuse(element, 'user', 'with version="2c"', fields);
    refuse(element, 'auth', 'with version="2c"', fields);
  } else if (!fields.bad(element)) {
    if (type === 'trap') fields.problems.error('HF-CONFIG-207', fields.line(element, 'type'));
    if (user === '' || Buffer.byteLength(user) > snmpUserBytesMax) {
      fields.problems.error('HF-CONFIG-208', fields.line(element, 'user'));
    }
  }
  return {
    kind: 'snmp',
    name,
    secret: fields.text(element, 'secret') || name,
    host: hostOf(element, fields),
    port: fields.int(element, 'port'),
    type,
    user: version === '3' ? { name: user, auth } : null,
  };
}

function readWebhook(element: Element, name: string, fields: Fields): WebhookChannel {
  const formats = ['json', 'alertmanager', 'slack', 'teams', 'pagerduty'] as const;
  const format = fields.oneOf(element, 'format', formats);
  if (format !== 'teams') refuse(element, 'wrap', `with format="${format}"`, fields);
  return {
    kind: 'webhook',
    name,
    secret: fields.text(element, 'secret') || name,
    format,
    isWrapped: fields.on(element, 'wrap'),
    ca: pathOf(element, 'ca', fields),
  };
}

/** Reports an error if the attribute is given. */
function refuse(element: Element, attribute: string, when: string, fields: Fields): void {
  if (!fields.given(element, attribute) || fields.bad(element)) return;
  const values = { attribute, element: element.name, when };
  fields.problems.error('HF-CONFIG-206', fields.line(element, attribute), values);
}

function hostOf(element: Element, fields: Fields): string {
  const value = fields.text(element, 'host');
  const address = parseAddress(value);
  const host = address !== null && whyNotHost(address) === null ? address.text : hostName(value);
  if (host !== null) return host;
  const values = { value, element: element.name };
  fields.problems.error('HF-CONFIG-203', fields.line(element, 'host'), values);
  return value;
}

function isOwnHost(host: string): boolean {
  const address = parseAddress(host);
  return address === null ? host === 'localhost' : isLoopback(address);
}

function pathOf(element: Element, attribute: string, fields: Fields): string | null {
  if (!fields.given(element, attribute)) return null;
  const value = fields.raw(element, attribute).trim();
  if (!value.startsWith('/')) {
    const values = { attribute, value, element: element.name };
    fields.problems.error('HF-CONFIG-205', fields.line(element, attribute), values);
  }
  return value;
}
