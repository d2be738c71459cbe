/** Turns the output of a module's bin/prerequisites into findings and traits. */
import type { Inspection } from '../../contract/protection.ts';
import { reason } from '../../messages/reason.ts';
import type { Finding } from '../../module/prerequisites.ts';
import { checksumOf } from './checksums.ts';
import type { Role } from './files.ts';

const secretName = /PASS|PWD|SECRET|TOKEN|KEY$|CREDENTIAL/i;
/** A shorter value would also match ordinary words and numbers. */
const secretMin = 4;
const textMax = 500;
/** Copies of ready-made modules from before the word `risk` report an enabled unit as missing. */
const formerRisk = /but the module must do that\.$/;

export function judgePrerequisites(
  { found, shared, risks = [] }: Finding,
  role: Role,
  vars: Readonly<Record<string, string>>,
  key: string,
): Omit<Inspection, 'wallMs'> {
  const secrets = Object.entries(vars).flatMap(([name, value]) =>
    secretName.test(name) && value.length >= secretMin ? [value] : [],
  );
  const shown = (text: string): string =>
    secrets.reduce((rest, secret) => rest.replaceAll(secret, '***'), text).slice(0, textMax);
  const findings = found.flatMap((line) => {
    const isRisk = risks.includes(line.text) || formerRisk.test(line.text);
    // A running application has what it needs to start, and a script may mistake it for a rival on its port.
    if (line.state !== 'missing' || (role === 'serving' && !isRisk)) return [];
    const text = shown(line.text).replace(/\.$/, '');
    const command = shown(line.command);
    const why =
      command === '' ? reason('HF-RISK-060', { text }) : reason('HF-RISK-061', { text, command });
    return [{ reason: why, blocksSwap: role === 'standby' && !isRisk }];
  });
  const traits = shared.map(({ name, value, state }) => ({
    name: shown(name),
    value: shown(value) === value ? value : checksumOf(key, value),
    blocksSwap: state === 'missing',
  }));
  return { findings, traits };
}
