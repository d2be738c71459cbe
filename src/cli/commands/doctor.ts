/** doctor: checks all servers and modules now. */
import { stat } from 'node:fs/promises';
import { isIP } from 'node:net';
import { resolve } from 'node:path';
import type { Command } from 'commander';
import { firstLine, nagiosCodes, reportText, statusLine } from '../../doctor/text.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import type { Io } from '../io.ts';
import { act, type CommonOptions, printJson, type Run, wholeNumber, withJson } from '../run.ts';

interface DoctorOptions extends CommonOptions {
  readonly quiet?: boolean;
  readonly verbose?: boolean;
  readonly timeout: string;
  readonly dir?: readonly string[];
  readonly peer?: readonly string[];
  readonly bundle?: string | true;
}

const repeated = (value: string, earlier: readonly string[] = []): readonly string[] => [
  ...earlier,
  value.trim(),
];

export function doctorCommand(program: Command, run: Run): void {
  const command = withJson(
    program
      .command('doctor')
      .description(
        'check all servers and modules now, even without an agent or a cluster; exits like a Nagios plug-in',
      ),
  )
    .argument('[module]', 'check nothing but the protection of this module')
    .option('-m, --module <module>', 'the same as the argument')
    .option('-q, --quiet', 'print only the first line')
    .option('-v, --verbose', 'also print the details of the checks that have passed')
    .option('-t, --timeout <seconds>', 'how long to wait for the checks', '50')
    .option(
      '--dir <dir>',
      'also try whether this directory of this server can hold a mirror; may be repeated',
      repeated,
    )
    .option(
      '--peer <addr>',
      'also check the path to this address of a future server; may be repeated',
      repeated,
    )
    .option('--bundle [file]', 'also write a ZIP archive for a bug report, without secrets');
  act<DoctorOptions>(
    run,
    command,
    (options, module) => doctor(run, options, module ?? options.module),
    (error, { json }) => doctorFailure(run.io, error, json === true),
  );
}

/** Prints the first line for a run that has no result, and returns its exit code. */
export function doctorFailure(io: Io, error: unknown, asJson: boolean): number {
  if (!asJson) io.out(`${statusLine('unknown', messageOf(error))}\n`);
  return nagiosCodes.unknown;
}

/** In a directory, the archive is named after the time. */
async function bundlePath(given: string, nowMs: number): Promise<string> {
  const existing = await stat(given).catch(() => null);
  if (!existing?.isDirectory()) return resolve(given);
  const time = new Date(nowMs).toISOString().replace(/[-:]|\.\d+/g, '');
  return resolve(given, `holdfast-doctor-${time}.zip`);
}

async function doctor(run: Run, options: DoctorOptions, module: string | undefined): Promise<void> {
  const { io } = run;
  const { paths } = io;
  const limitMs = wholeNumber('doctor', options.timeout, 1, 3600) * 1000;
  const { dir = [], peer: peers = [] } = options;
  const value = peers.find((addr) => isIP(addr) === 0);
  if (value !== undefined)
    throw new HoldfastError('HF-CLI-005', { value, expected: 'an IP address', command: 'doctor' });
  if (module !== undefined && dir.length + peers.length > 0) {
    throw new HoldfastError('HF-CLI-018', {
      reason: '--dir and --peer cannot be combined with a module',
    });
  }
  // To other users, a healthy server would seem to have neither a cluster nor BPF.
  if (process.getuid?.() !== 0)
    throw new HoldfastError('HF-CLI-017', { what: 'check this server' });
  const { survey } = await import('../../doctor/survey.ts');
  const result = await survey({
    paths,
    local: io.connect(),
    module,
    dirs: dir.map((one) => resolve(one)),
    peers,
    limitMs,
  });
  let { report } = result;
  let bundle: string | undefined;
  if (options.bundle !== undefined) {
    const { writeBundle } = await import('../../doctor/bundle.ts');
    bundle = await bundlePath(options.bundle === true ? '.' : options.bundle, io.nowMs());
    report = {
      ...report,
      findings: [...report.findings, ...(await writeBundle(paths, result, bundle))],
    };
  }
  run.exitCode = nagiosCodes[report.status];
  if (options.json === true) return printJson(io, { ...report, bundle });
  const text =
    options.quiet === true ? firstLine(report) : reportText(report, options.verbose === true);
  const written = `\nwrote ${bundle}\nsecrets were removed, but it contains names, addresses and the output of your scripts; read it before you pass it on\n`;
  io.out(bundle === undefined ? text : text + written);
}
