/** Errors of the area HF-SETUP: getting an installation to run on a server. */
export const setupErrors = {
  'HF-SETUP-001': {
    sentence: 'this server is now in the cluster, but its agent did not start: {reason}',
    hint: '`journalctl -u holdfast` shows more. Remove the cause, and run `systemctl restart holdfast`. Do not repeat this command.',
    exit: 69,
  },
} as const;
