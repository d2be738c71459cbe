/** Errors of the commands for alerts. The alerts themselves are in src/messages/alert-kinds.ts. */
export const notifyErrors = {
  'HF-NOTIFY-001': {
    sentence: 'no channel for alerts is configured',
    hint: 'Add `<alerts>` with a channel to cluster.xml, and apply it with `holdfast cluster config FILE`; see docs/operate/alerts.md.',
    http: 409,
  },
  'HF-NOTIFY-002': {
    sentence: 'there is no channel called {name}',
    hint: 'The channels are: {names}.',
    http: 404,
  },
  'HF-NOTIFY-003': {
    sentence: 'there are already {max} {what}, which is the maximum',
    hint: '`holdfast alert list` shows them. Remove those that are not needed.',
    http: 409,
  },
  'HF-NOTIFY-004': {
    sentence: 'this cannot be the secret {name}: {reason}',
    hint: 'docs/reference/alert-channels.md describes the secret of each channel, and docs/operate/arbiter.md that of a bucket. Nothing was changed.',
  },
  'HF-NOTIFY-005': {
    sentence: 'there is no silence with the pattern {pattern}',
    hint: '`holdfast alert list` shows the silences.',
    http: 404,
  },
  'HF-NOTIFY-006': {
    sentence: 'there is no secret called {name}',
    hint: '`holdfast alert list` shows the names of the secrets.',
    http: 404,
  },
  'HF-NOTIFY-007': {
    sentence: 'the secret must be text of 1 to {max} characters, but the input {problem}',
    hint: 'Type it when the command asks for it, or pass it on standard input: `holdfast secret NAME < FILE`.',
  },
  'HF-NOTIFY-008': {
    sentence: 'there is already a channel called {name}',
    hint: 'Choose another name, or edit that channel. Nothing was changed.',
    http: 409,
  },
  'HF-NOTIFY-009': {
    sentence: 'the new channel would replace the secret {name}, which is in use',
    hint: 'Give the channel another name. Nothing was changed.',
    http: 409,
  },
} as const;
