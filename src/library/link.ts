/** `holdfast/link`: network devices, their addresses, and announcements by ARP and neighbour discovery. */
export { openLink } from '../native/link.ts';
export type { Link, LinkAddress, LinkDevice, LinkEvent } from '../native/link.ts';
