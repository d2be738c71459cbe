/**
 * Takes an IPv4 or IPv6 address unless another host has it, and tells the neighbours where it is
 * now. The address stays when the program ends. Run it as root:
 *
 *   node announce-an-address.js eth0 192.0.2.10/24
 */
import { openLink } from 'holdfast/link';

const [name, cidr = ''] = process.argv.slice(2);
const [address, prefix] = cidr.split('/');
if (!name || !address || !prefix) throw new Error('usage: announce-an-address DEVICE ADDR/PREFIX');

const link = openLink();
const device = link.devices().find((device) => device.name === name);
if (!device) throw new Error(`there is no device ${name}`);

const owner = await link.probe(name, address, 1000);
if (owner === null) {
  link.addAddress(name, address, Number(prefix));
  link.announce(name, address, device.mac);
  console.log(`${address} is now at ${device.mac}`);
} else {
  console.error(`${address} is in use at ${owner}`);
  process.exitCode = 1;
}
link.close();
