/** /etc/hosts belongs to each server, but its entries for other machines serve the application. */
import { hostKind, type Stock, stocksOf } from '../../core/protection/needs.ts';
import { textOf } from '../places.ts';
import { type Entry, wasRead } from './usage.ts';
import { ownInterfaces } from '../../system/own-interfaces.ts';

const hosts = '/etc/hosts';
/** The entries travel with each report. */
const entriesMax = 500;
const special = /^(?:127\.|0\.0\.0\.0$|::1?$|f[ef]0\d::)/;

/** Returns each name with its address, unless that is special or one of `own`. */
function hostEntries(text: string, own: readonly string[]): string[] {
  const lines = text.toLowerCase().replace(/#.*/g, '').split('\n');
  const entries = lines.flatMap((line) => {
    const [addr = '', ...names] = line.trim().split(/\s+/);
    return special.test(addr) || own.includes(addr) ? [] : names.map((name) => `"${addr} ${name}"`);
  });
  return [...new Set(entries)].sort().slice(0, entriesMax);
}

/** `servers` are the addresses of the cluster's servers. */
export function hostStocks(used: readonly Entry[], servers: readonly string[]): Stock[] {
  const names = hostEntries(textOf(hosts), servers);
  const own = Object.values(ownInterfaces()).flatMap((all = []) => all.map((one) => one.address));
  const isOwn = (entry: string): boolean => own.some((addr) => entry.startsWith(`"${addr} `));
  return stocksOf(hostKind, names, wasRead(used, hosts) ? names.filter((one) => !isOwn(one)) : []);
}
