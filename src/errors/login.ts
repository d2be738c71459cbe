/** Errors of the console's process: logins, and requests that it does not pass on to the agent. */
export const loginErrors = {
  'HF-LOGIN-001': {
    sentence: 'you are not logged in, or your session has ended',
    hint: 'Log in again.',
    http: 401,
  },
  'HF-LOGIN-002': {
    sentence: 'the name or the password is wrong',
    hint: 'If you have forgotten your password, ask an administrator for an invitation: `holdfast console invite NAME`.',
    http: 401,
  },
  'HF-LOGIN-003': {
    sentence: 'there were too many wrong passwords',
    hint: 'Wait {seconds} s, then try again.',
    http: 429,
  },
  'HF-LOGIN-004': {
    sentence: 'too many people are logging in at the same time',
    hint: 'Try again in {seconds} s.',
    http: 503,
  },
  'HF-LOGIN-005': {
    sentence: 'a password must have between {least} and {most} characters',
    hint: 'Several words are easier to remember than a mixture of signs. Nothing else is required.',
  },
  'HF-LOGIN-006': {
    sentence: 'this request does not come from a page of the console',
    hint: 'Open the console itself. If it is behind a reverse proxy, set publicurl="…" of <console> in cluster.xml to the address that users type.',
    http: 403,
  },
  'HF-LOGIN-007': {
    sentence: 'the agent of this server does not answer: {reason}',
    hint: 'It may be restarting. `systemctl status holdfast` shows its state. The console of another server works as usual.',
    http: 503,
  },
  'HF-LOGIN-008': {
    sentence: 'the login at {issuer} failed: {reason}',
    hint: 'Try again. If that does not help, `holdfast console oidc` shows the settings of this provider.',
    http: 403,
  },
  'HF-LOGIN-009': {
    sentence: '{name} may not use this console: {reason}',
    hint: 'If the claim is missing, let the provider send it, or choose another one with `holdfast console oidc --groups-claim`. Otherwise, add the person to a group at the provider, or give one of their groups a role.',
    http: 403,
  },
  'HF-LOGIN-010': {
    sentence: 'the servers cannot remember the logouts of more than {max} people',
    hint: 'This browser is logged out, but a copy of its session would work until it expires. Replacing the certificate of the console ends all sessions.',
    http: 409,
  },
} as const;
