/** Returns an address without the prefix that IPv4 addresses have on an IPv6 socket. */
export function plainAddress(address: string): string {
  return address.trim().replace(/^::ffff:(?=[\d.]+$)/i, '');
}
