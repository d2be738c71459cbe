/** Errors of the area HF-LAB. */
export const labErrors = {
  'HF-LAB-001': {
    sentence: 'the lab tool {path} does not exist',
    hint: 'Run `npm run build`.',
  },
  'HF-LAB-002': {
    sentence: 'the lab creates network namespaces and must run as root',
    hint: 'Run the command with sudo.',
  },
  'HF-LAB-003': {
    sentence: 'a lab named {name} is already up',
    hint: 'Stop it with `holdfast lab down {name}`, or choose another --name.',
  },
  'HF-LAB-004': {
    sentence: 'no lab named {name} is up',
    hint: '`holdfast lab list` shows the labs; `holdfast lab up` starts one.',
  },
  'HF-LAB-005': {
    sentence: 'lab {lab} has no {kind} named {name}',
    hint: 'It has: {names}.',
  },
  'HF-LAB-006': {
    sentence: 'the lab step "{step}" failed: {reason}',
    hint: 'docs/reference/lab.md lists what the lab needs from the machine.',
  },
  'HF-LAB-007': {
    sentence: 'the agent on {host} did not start within {waitMs} ms: {reason}',
    hint: 'Its output is in {log}.',
  },
  'HF-LAB-008': {
    sentence: '{host} is powered off',
    hint: 'Boot it first (`holdfast lab boot {host}`).',
  },
  'HF-LAB-009': {
    sentence: 'the lab cannot do that: {reason}',
    hint: '`holdfast lab fault --help` describes each fault and its arguments.',
  },
  'HF-LAB-010': {
    sentence: '{command} on {host} exited with {code}: {output}',
    hint: 'Run it by hand with `holdfast lab exec {host} -- …`.',
  },
  'HF-LAB-011': {
    sentence: 'several labs are up: {names}',
    hint: 'Select one with --lab NAME (`lab down` takes the name as its argument).',
  },
  'HF-LAB-012': {
    sentence: 'the clients did not see the expected result within {waitMs} ms: {seen}',
    hint: 'The message shows what they saw instead; docs/reference/lab.md explains the fields.',
  },
  'HF-LAB-013': {
    sentence: 'the clients do not answer: {reason}',
    hint: 'They end with their namespace (`lab power clients`, `lab down`), or when they are stopped.',
  },
  'HF-LAB-014': {
    sentence: '{folder} belongs to another user',
    hint: 'The lab runs files from there as root. Remove the directory, or set TMPDIR to a directory that belongs to root.',
  },
  'HF-LAB-015': {
    sentence: 'another command has been changing lab {name} for more than {waitMs} ms',
    hint: 'Wait for it, or stop it; `fuser {file}` shows its process.',
  },
  'HF-LAB-016': {
    sentence: 'lab {name} has processes that cannot be stopped from here',
    hint: 'It was probably started in another container. Stop it there.',
  },
  'HF-LAB-017': {
    sentence: 'the folder {folder} of a former lab was not removed: {reason}',
    hint: 'Unmount what is mounted there, or remove the obstacle. The next `lab up` or `lab down` then removes the folder.',
  },
  'HF-LAB-020': {
    sentence: 'waited {waitMs} ms for {what} without success; the agents report: {last}',
    hint: 'Each agent writes its output to NAME.agent.log in the directory of the lab.',
  },
} as const;
