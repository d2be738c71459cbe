/** Errors of `holdfast upgrade`, which restarts one server after the other. */
export const rollingErrors = {
  'HF-UPGRADE-101': {
    sentence:
      '{node} cannot restart itself, because its holdfastd was not started by holdfast.service',
    hint: 'Move its work away with `holdfast farm drain` and `holdfast swap`, and restart holdfastd in the way in which it was started.',
    http: 409,
  },
  'HF-UPGRADE-102': {
    sentence: 'another upgrade is under way on {node}',
    hint: 'Wait for its end. If its session was lost, it may still be running there; when it has ended, `holdfast upgrade` does what is left.',
    http: 409,
  },
  'HF-UPGRADE-103': {
    sentence: 'the agent of {node} has version {version}, which cannot restart its server by order',
    hint: 'Install the new version on {node} first, or name only the other servers with -H. See docs/operate/update.md.',
  },
  'HF-UPGRADE-104': {
    sentence: 'a restart would interrupt a service: {risks}',
    hint: 'Remove the cause, or accept the interruption with `holdfast upgrade --force`. `holdfast upgrade --dry-run` shows the plan.',
    http: 409,
  },
  'HF-UPGRADE-105': {
    sentence: 'the agent of {node} is not that of the installed release {installed}',
    hint: 'Run `holdfast upgrade agent` on {node} first. It shows that the new agent comes up, before anything is stopped. With --force, the server is restarted without that.',
  },
  'HF-UPGRADE-106': {
    sentence: '{node} has not come back: {reason}',
    hint: 'No further server was restarted. On {node}, `systemctl status holdfast`, `holdfast why` and `holdfast log` have the cause. Start the module there, or give it up with `holdfast stop`; then run `holdfast upgrade` again. See docs/operate/update.md.',
  },
  'HF-UPGRADE-107': {
    sentence: '{node} was not restarted, and has its work back: {reason}',
    hint: 'No further server was restarted. Remove the cause, and run `holdfast upgrade` again.',
  },
  'HF-UPGRADE-108': {
    sentence: '{node} was restarted, but runs {runs} instead of {installed}',
    hint: 'No further server was restarted. `systemctl cat holdfast` on {node} shows which programs the unit starts, and `holdfast status` whether the new agent has failed.',
  },
  'HF-UPGRADE-109': {
    sentence: 'the upgrade was interrupted',
    hint: 'A server that has begun its restart finishes it by itself. Run the same command again for the others.',
  },
  'HF-UPGRADE-110': {
    sentence: '{node} does not answer: {reason}',
    hint: 'Start it, or name only the other servers with -H.',
    exit: 69,
  },
} as const;
