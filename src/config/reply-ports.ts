/** Reads the UDP ports whose replies a mirror sends from its virtual IPs. */
import type { ModuleConfig } from './model.ts';

/** Returns them as they are written. A word that is no port causes an alert when the mirror starts. */
export function replyPortsOf({ service, user }: ModuleConfig): readonly string[] {
  if (service.mode !== 'mirror') return [];
  return user?.vars['UDP_REPLY_PORTS']?.match(/[^\s,;]+/g) ?? [];
}
