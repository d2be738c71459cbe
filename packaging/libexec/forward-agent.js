// Written by the package holdfast. The agent that was built here is beside this file, as agent.from-source.js.
//
// A holdfastd that was started from source always runs this path. Until it ends, this program runs the agent of the
// package for it, and returns to an earlier one if that does not come up. Each run starts one agent, and leaves what
// it has learned to the next run. The rules are a short form of those in native/beat/trial.h.
import { spawn } from 'node:child_process';
import { existsSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { createRequire } from 'node:module';
import { uptime } from 'node:os';
import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';

/**
 * @typedef {object} Trial
 * @property {string} release the folder of the current release
 * @property {number} sinceS when it was first tried, in seconds since the boot
 * @property {number} step the number of agents that have given way
 * @property {number} strikes
 * @property {string} verdict why the agent of the current release has given way
 */

const trialFile = '/run/holdfast/forwarded.json';
/** Holds the processor time of the last check in milliseconds, which shows how slow this machine is. */
const checkFile = '/run/holdfast/forwarded-check';
const exitRefused = 64;
const exitReplace = 75;
const maxStrikes = 3;
const turnMs = 25;
const askMs = 100;
const shortPatienceMs = 4000;
const longPatienceMs = 30_000;
const probationMs = 30_000;
const replacementS = 30;

/** Returns the folder of the release that a link names, or an empty string. @param {string} link */
function releaseOf(link) {
  const path = `/usr/lib/holdfast/${link}`;
  return existsSync(path) ? realpathSync(path) : '';
}

/** @returns {Trial} */
function readTrial() {
  const release = releaseOf('current');
  try {
    const trial = JSON.parse(readFileSync(trialFile, 'utf8'));
    if (trial.release === release) return trial;
  } catch {
    // This is the first attempt.
  }
  return { release, sinceS: uptime(), step: 0, strikes: 0, verdict: '' };
}

/** Returns how long an agent may take to answer. */
function readPatienceMs() {
  try {
    const checkMs = Number(readFileSync(checkFile, 'utf8')) || 0;
    return Math.min(Math.max(4 * checkMs, shortPatienceMs), longPatienceMs);
  } catch {
    return shortPatienceMs;
  }
}

/** Leaves a value to the next run. @param {string} file @param {Trial | number} value */
function keep(file, value) {
  try {
    writeFileSync(file, JSON.stringify(value));
  } catch (error) {
    console.error(`${file} cannot be written: ${error}`);
  }
}

/** Returns the commands of all agents, in the order in which they are tried. */
function agents() {
  const releases = new Set([releaseOf('current'), releaseOf('former')].filter((one) => one !== ''));
  const original = fileURLToPath(new URL('agent.from-source.js', import.meta.url));
  const packaged = [...releases].map((at) => [`${at}/bin/node`, `${at}/dist/programs/agent.js`]);
  return [...packaged, [process.execPath, original]];
}

/**
 * Returns whether a process is running or waits for a disk, its processor time, and that of its ended children.
 * @param {number} pid
 */
function activityOf(pid) {
  try {
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').replace(/^.*\) /s, '').split(' ');
    const usedMs = (Number(fields[11]) + Number(fields[12])) * 10;
    const childrenMs = (Number(fields[13]) + Number(fields[14])) * 10;
    return { isWorking: fields[0] === 'R' || fields[0] === 'D', usedMs, childrenMs };
  } catch {
    return { isWorking: false, usedMs: 0, childrenMs: 0 };
  }
}

const trial = readTrial();
const commands = agents();
const isCheck = process.argv[2] === '--check';
// Otherwise each run would begin the time for a replacement anew, and a crash loop would look alive.
if (!isCheck) keep(trialFile, trial);
const step = isCheck ? 0 : Math.min(trial.step, commands.length - 1);
const isLast = step === commands.length - 1;
const gaveWay = step === 0 ? '' : `${trial.verdict} ${basename(trial.release)}`;
// The handlers come first, so that no signal ends this process while its agent runs.
process.on('SIGHUP', () => child.kill('SIGHUP'));
process.on('SIGTERM', () => {
  seen.isStopping = true;
  // An agent that is still starting may have no handler yet, and would leave the applications running.
  if (seen.isReady || isCheck) child.kill('SIGTERM');
  else setTimeout(() => child.kill('SIGTERM'), replacementS * 1000);
});
// If holdfastd or this process is killed, the agent must end too.
const words = ['--pdeathsig', 'KILL', ...(commands[step] ?? []), ...process.argv.slice(2)];
const child = spawn('/usr/bin/setpriv', words, {
  stdio: isCheck ? 'inherit' : [0, 1, 2, 3, 4],
  env: { ...process.env, HOLDFAST_GAVE_WAY: gaveWay },
});
const seen = { isReady: false, isHung: false, isStopping: false, waitedMs: 0, livedMs: 0 };

/** Asks the agent again and again whether it answers, until its probation is over. */
function ask() {
  const again = () => seen.livedMs < probationMs && setTimeout(ask, askMs);
  const request = { socketPath: '/run/holdfast/agent.sock', path: '/api/v1/health', agent: false };
  get(request, (answer) => {
    answer.resume();
    if (seen.isStopping && !seen.isReady) child.kill('SIGTERM');
    seen.isReady = true;
    seen.waitedMs = 0;
    again();
  }).on('error', again);
}

/** Opens the memory of holdfastd. Returns null if the addon here has since been removed or built anew. */
function openBeat() {
  try {
    const { BeatClient } = createRequire(import.meta.url)('../../build/Release/beat.node');
    return new BeatClient(3, 4);
  } catch {
    return null;
  }
}

/** Gives the sign of life while the agent starts, and kills an agent that hangs. */
function watch() {
  const beat = openBeat();
  const patienceMs = readPatienceMs();
  let usedMs = 0;
  const turns = setInterval(() => {
    if (!seen.isReady && uptime() < trial.sinceS + replacementS) beat?.confirm();
    const now = activityOf(child.pid ?? 0);
    // Waiting for a processor or a disk counts little, and so does a machine that stands still.
    const workedMs = Math.min(Math.max(now.usedMs - usedMs, turnMs / 8), turnMs);
    usedMs = now.usedMs;
    seen.waitedMs += now.isWorking ? workedMs : turnMs;
    if (seen.isReady) seen.livedMs += turnMs;
    seen.isHung = seen.waitedMs > patienceMs && !isLast && !seen.isStopping;
    if (seen.isHung) child.kill('SIGKILL');
    if (seen.isHung || seen.livedMs >= probationMs) clearInterval(turns);
  }, turnMs);
}

/** Counts an end that nobody has asked for. @param {number | null} code */
function blame(code) {
  const verdicts = { [exitRefused]: 'refused', 126: 'unexecutable', 127: 'unexecutable' };
  const certain = seen.isHung ? 'hung' : verdicts[code];
  if (seen.livedMs >= probationMs) trial.strikes = 0;
  else trial.strikes += certain === undefined ? (seen.isReady ? 1 : 2) : maxStrikes;
  if (trial.strikes >= maxStrikes) {
    if (step === 0) trial.verdict = certain ?? (seen.isReady ? 'crashed' : 'ended');
    trial.step = step + 1;
    trial.strikes = 0;
    console.error(`The agent ${commands[step]?.[1]} does not come up. An earlier one is started.`);
  }
  keep(trialFile, trial);
}

child.on('exit', (code, signal) => {
  const isFinal = code === exitRefused && (seen.isReady || !existsSync('/etc/holdfast/cluster.xml'));
  if (isCheck && code === 0) keep(checkFile, activityOf(process.pid).childrenMs);
  if (code === exitReplace) {
    rmSync(trialFile, { force: true });
  } else if (!isCheck && !isLast && !isFinal && !seen.isStopping) {
    blame(code);
    process.exit(1);
  }
  process.exit(code ?? (signal === 'SIGTERM' ? 0 : 1));
});
if (!isCheck) {
  ask();
  watch();
}
