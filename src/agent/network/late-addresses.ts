/** Handles addresses of this server that appear later than its agent, for example those of a VLAN or a bond. */
import { createServer } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { HoldfastError } from '../../errors.ts';

/** Time between attempts. */
const againMs = 500;

/**
 * Resolves when this server can listen on one of its own addresses.
 * @param look `whyNotListening` for that address
 * @param waits called with the reason for waiting, and with null at the end
 * @param mayWait returns false if waiting should end
 * @throws HF-AGENT-022 if waiting ends before the address can be used
 */
export async function untilListening(
  look: () => Promise<HoldfastError | null>,
  waits: (early: HoldfastError | null) => void,
  mayWait: () => boolean,
): Promise<void> {
  try {
    for (;;) {
      const early = await look();
      if (early === null) return;
      waits(early);
      await delay(againMs);
      if (!mayWait()) throw early;
    }
  } finally {
    waits(null);
  }
}

/**
 * Returns HF-AGENT-022 while this server cannot listen on one of its own addresses. Returns null if it
 * can, or if the obstacle will not disappear by itself. The test is to listen, because an IPv6 address
 * may exist but be unusable until the kernel has checked it for duplicates.
 */
export async function whyNotListening(addr: string): Promise<HoldfastError | null> {
  const server = createServer();
  const code = await new Promise<string | undefined>((resolve) => {
    server.once('error', (error: NodeJS.ErrnoException) => resolve(error.code));
    server.listen({ host: addr, port: 0 }, () => resolve(undefined));
  });
  server.close();
  return code === 'EADDRNOTAVAIL' ? new HoldfastError('HF-AGENT-022', { addr }) : null;
}
