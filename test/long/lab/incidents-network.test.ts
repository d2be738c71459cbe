/** What people are told about faults of the network. */
import assert from 'node:assert/strict';
import { type IncidentWorld, testIncidents } from '../../support/lab/incidents.ts';
import { sh, textsOf } from '../../support/lab/spoiled/world.ts';

const heal = ({ lab }: IncidentWorld) => lab.heal();
const rule = 'INPUT -i eth0 -p tcp --dport 80 -j DROP';

testIncidents([
  {
    name: 'the cable to the clients and to the chat is pulled from the primary',
    on: 'primary',
    begin: ({ lab }, host) => lab.unplug(host.name, 0),
    end: heal,
    cause: /HOST.* no link on eth0/,
    says: /Clients of db, shop and web are served[^]*db: s\d took over/,
  },
  {
    name: 'the cable to the other server and to the witness is pulled from the primary',
    on: 'primary',
    begin: async (world, host) => {
      await world.lab.unplug(host.name, 1);
      await world.until(async () =>
        assert.match(textsOf((await world.shown()).risks), /network net1 .* is down/),
      );
    },
    end: heal,
    cause: /network net1 to s\d is down/,
    says: /Writes to db and shop may have to wait[^]*db: the arbiter cannot be used/,
  },
  {
    name: 'all cables are pulled from the primary',
    on: 'primary',
    begin: ({ lab }, host) => lab.unplug(host.name),
    end: heal,
    cause: /HOST is silent/,
    says: /db: s\d took over/,
  },
  {
    name: 'the switch port of the primary is dead',
    on: 'primary',
    begin: ({ lab }, host) => lab.cutAll(host.name, 'both', 0),
    end: heal,
    cause: /the switch port of eth0 has failed .* HOST/,
    says: /db: s\d took over/,
  },
  {
    name: 'a firewall drops the requests for one server of the farm',
    on: 'standby',
    begin: (_, host) => sh(host, `iptables -I ${rule}`),
    end: (_, host) => sh(host, `iptables -D ${rule}`),
    cause: /HOST/,
    says: /firewall/,
  },
]);
