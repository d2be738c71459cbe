/** trace: shows where the packets for a virtual IP go. */
import { open } from 'node:fs/promises';
import type { Command } from 'commander';
import { type Address, parseAddress, whyNotAddress } from '../../config/values.ts';
import { type ServerTrace, type TraceRequest, traceSeconds } from '../../contract/trace.ts';
import { HoldfastError } from '../../errors.ts';
import { conclude } from '../../trace/conclusion.ts';
import { pcapng } from '../../trace/pcap.ts';
import { survey } from '../../trace/survey.ts';
import { exitCodes } from '../exit.ts';
import { cannotWrite } from '../files.ts';
import { act, type CommonOptions, printJson, type Run, wholeNumber, withJson } from '../run.ts';
import { traceText } from '../trace-text.ts';

interface TraceOptions extends CommonOptions {
  readonly client?: string;
  readonly seconds: string;
  readonly pcap?: string;
}

export function traceCommand(program: Command, run: Run): void {
  const command = withJson(program.command('trace'))
    .description('show on all servers where the packets for a virtual IP go, and who answers')
    .argument('<address>', 'the virtual IP')
    .option('--client <ip>', 'follow only the client with this address')
    .option('--seconds <seconds>', 'how long to capture', String(traceSeconds.preset))
    .option('--pcap <file>', 'also save the frames, for tcpdump or Wireshark');
  act<TraceOptions>(run, command, (options, address = '') => trace(run, options, address));
}

function addressOf(given: string): Address {
  const value = given.trim();
  const address = parseAddress(value);
  if (address !== null) return address;
  const expected = `an IP address${whyNotAddress(value)}`;
  throw new HoldfastError('HF-CLI-005', { value, expected, command: 'trace' });
}

function requestOf(options: TraceOptions, given: string): TraceRequest {
  const { text: addr, family } = addressOf(given);
  const client = options.client === undefined ? null : addressOf(options.client);
  if (client !== null && client.family !== family) {
    const expected = `an ${family === 'ipv4' ? 'IPv4' : 'IPv6'} address, as ${addr} is`;
    throw new HoldfastError('HF-CLI-005', { value: client.text, expected, command: 'trace' });
  }
  const seconds = wholeNumber('trace', options.seconds, traceSeconds.least, traceSeconds.most);
  return { addr, client: client?.text ?? null, seconds, frames: options.pcap !== undefined };
}

/** The frames contain what clients have sent, so only the owner may read the file. */
async function save(path: string, servers: readonly ServerTrace[]): Promise<void> {
  const sources = servers.map(({ node, device, capture }) => ({
    name: `${node}:${device}`,
    frames: capture?.frames ?? '',
  }));
  const file = await open(path, 'w', 0o600);
  try {
    if ((await file.stat()).isFile()) await file.chmod(0o600);
    await file.writeFile(pcapng(sources));
  } finally {
    await file.close();
  }
}

function withoutFrames(server: ServerTrace): ServerTrace {
  if (server.capture === null) return server;
  const { frames: _frames, ...capture } = server.capture;
  return { ...server, capture };
}

async function trace(run: Run, options: TraceOptions, address: string): Promise<void> {
  const { io } = run;
  const { pcap, json = false } = options;
  const request = requestOf(options, address);
  if (!json) io.out(`tracing ${request.addr} for ${request.seconds} s; keep the client trying\n\n`);
  const evidence = await survey(io.connect(), request);
  const { servers } = evidence;
  const report = conclude({ ...evidence, servers: servers.map(withoutFrames) });
  if (json) printJson(io, report);
  else io.out(traceText(report));
  if (servers.length === 0) {
    run.exitCode = exitCodes.failed;
  } else if (pcap !== undefined) {
    await save(pcap, servers).catch(cannotWrite(pcap));
    if (!json) io.out(`\nwrote ${pcap}, which contains the data of the clients\n`);
  }
}
