/** Errors of the area HF-PACKAGE: removing the Debian package. */
export const packageErrors = {
  'HF-PACKAGE-001': {
    sentence: 'this server has the only whole copy of the running mirror {module}',
    hint: "Start it on the other server, and wait until `holdfast status -H '*'` shows PRIM and SECOND. Or end the service with `holdfast stop {module}`; its directories stay. Then remove the package again.",
  },
  'HF-PACKAGE-002': {
    sentence:
      'the agent does not say whether this server has the only whole copy of a mirror: {reason}',
    hint: 'Try again in a moment. To remove the package all the same, run `systemctl stop holdfast` first.',
    exit: 69,
  },
} as const;
