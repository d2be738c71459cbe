/** Reads the sessions and exports of FRR. */
import { join } from 'node:path';
import * as z from 'zod';
import { ControlSocket } from './control-socket.ts';
import { families, hostRoute, type OpenDaemon, type Session, sessionMark } from './session.ts';

/** Three zeros and a status end each answer. */
const trailer = /\0{3}[^]$/;

const keyed = <T extends z.ZodType>(value: T) => z.record(z.string(), value).optional();

const Neighbour = z.object({
  nbrDesc: z.string().regex(sessionMark),
  bgpState: z.string(),
  hostLocal: z.string().optional(),
  peerBfdInfo: z.object({ status: z.string().optional() }).optional(),
  addressFamilyInfo: keyed(z.object({ outboundEbgpRequiresPolicy: z.unknown().optional() })),
  neighborCapabilities: z
    .object({
      multiprotocolExtensions: keyed(z.object({ advertisedAndReceived: z.boolean().optional() })),
    })
    .optional(),
});

/** Versions differ in whether the prefix or its paths list the neighbours. */
const Advertised = z.object({ advertisedTo: keyed(z.unknown()) });
const Prefix = Advertised.extend({ paths: z.array(Advertised).default([]) });

/** Reads the answers to `show bgp neighbors json` and `show running-config`. */
export function frrSessions(neighbours: string, config: string): Session[] {
  return Object.entries(JSON.parse(neighbours) as object).flatMap(([name, raw]) => {
    const { data } = Neighbour.safeParse(raw);
    if (data === undefined) return [];
    return families.flatMap((family) => {
      const key = `ipv${family}Unicast`;
      const info = data.addressFamilyInfo?.[key];
      if (info === undefined) return [];
      const agreed = data.neighborCapabilities?.multiprotocolExtensions?.[key];
      const unagreed = agreed?.advertisedAndReceived ? null : 'the neighbour lacks this family';
      const source = new RegExp(`family ipv${family} unicast\n(  .*\n)*  redistribute connected`);
      const unfiltered = info.outboundEbgpRequiresPolicy ? 'it has no outbound route map' : null;
      return {
        name,
        family,
        localAddr: data.hostLocal ?? null,
        down: data.bgpState === 'Established' ? unagreed : data.bgpState,
        obstacle: source.test(config) ? unfiltered : '`redistribute connected` is missing',
        isBfdDown: data.peerBfdInfo !== undefined && data.peerBfdInfo.status !== 'Up',
      };
    });
  });
}

export const openFrr: OpenDaemon = async (run, signal) => {
  const open = (name: string) => ControlSocket.open(join(run, `frr/${name}.vty`), trailer, signal);
  const bgpd = await open('bgpd');
  // Without zebra, bgpd keeps its sessions, but learns of no offer and of no withdrawal.
  const zebra = bgpd && (await open('zebra'));
  if (bgpd === null || zebra === null) return null;
  await Promise.all([zebra.ask('enable\0'), bgpd.ask('enable\0')]);
  const show = async (what: string) => (await bgpd.ask(`show ${what}\0`)).replace(trailer, '');
  return {
    sessions: async () =>
      frrSessions(await show('bgp neighbors json'), await show('running-config')),
    exports: async ({ name, family }, addr) => {
      const answer = await show(`bgp ipv${family} unicast ${hostRoute(addr)} json`);
      const prefix = Prefix.parse(JSON.parse(answer));
      return [prefix, ...prefix.paths].some(({ advertisedTo = {} }) => name in advertisedTo);
    },
  };
};
