/** Errors of `<alerts>` in cluster.xml, and of the channels that it defines. */
export const channelErrors = {
  'HF-CONFIG-200': {
    sentence: 'the channel "{name}" has the same name as the one on line {first}',
    hint: 'Give each channel its own name="…". Letter case makes no difference, and a channel without a name is called like its element.',
  },
  'HF-CONFIG-201': {
    sentence: '<route> names the channel "{name}", which does not exist{suggestion}',
    hint: 'Correct the name, or add the channel to <alerts>. Channels in this file: {known}.',
  },
  'HF-CONFIG-202': {
    sentence: 'the attribute "{attribute}" of <{element}> names nothing',
    hint: 'Write at least one entry, and separate entries with spaces or commas.',
  },
  'HF-CONFIG-203': {
    sentence: 'host="{value}" of <{element}> is neither a host name nor the IP address of a host',
    hint: 'Write only the name or the address. A port belongs in port="…".',
  },
  'HF-CONFIG-204': {
    sentence: '"{value}" in {attribute}="…" of <mail> is not a mail address',
    hint: 'Write addresses such as ops@example.org, without a display name. There is only one sender.',
  },
  'HF-CONFIG-205': {
    sentence: '{attribute}="{value}" of <{element}> is not an absolute path',
    hint: 'Begin the path with "/". The file must be at that path on every server.',
  },
  'HF-CONFIG-206': {
    sentence: 'the attribute "{attribute}" of <{element}> has no meaning {when}',
    hint: 'Remove the attribute, or change the setting on which it depends.',
  },
  'HF-CONFIG-207': {
    sentence:
      'traps of SNMP version 3 are not supported, because they carry the count of restarts and the clock of their sender, which Holdfast does not keep, so strict receivers would drop them in silence',
    hint: 'Write type="inform", which the receiver also confirms, or use version="2c".',
  },
  'HF-CONFIG-208': {
    sentence: 'SNMP version 3 needs a user name of at most 32 bytes',
    hint: 'Write user="…" with the name of a user that the receiver knows.',
  },
  'HF-CONFIG-209': {
    sentence: '"{name}" in module="…" of <route> cannot be the name of a module',
    hint: 'Write the names as `holdfast status` shows them. Without the attribute, the route is for all modules.',
  },
  'HF-CONFIG-210': {
    sentence: 'no <route> names the channel "{name}", so it gets no alerts',
    hint: 'Add the channel to a route, or add <route to="{name}"/> to send it everything.',
  },
  'HF-CONFIG-211': {
    sentence: 'the channel "{name}" sends its password to {host} without encryption',
    hint: 'Remove tls="off", unless you trust the whole network between the servers and {host}.',
  },
  'HF-CHANNEL-001': {
    sentence: 'the secret cannot work: {problem}',
    hint: 'Store it with `holdfast secret NAME`. docs/reference/alert-channels.md describes its form for each channel.',
  },
  'HF-CHANNEL-002': {
    sentence: 'the receiver has not answered within {limit}',
    hint: 'Check that the receiver runs, and that no firewall drops the packets of this server.',
  },
  'HF-CHANNEL-003': {
    sentence: 'the connection to the receiver has failed: {reason}',
    hint: 'Check the host and the port, that this server can resolve the name, and that the receiver runs.',
  },
  'HF-CHANNEL-004': {
    sentence: 'the receiver does not speak TLS, so nothing was sent: {reason}',
    hint: 'Check the port, or switch TLS on at the receiver. To send without encryption, write tls="off" in <mail>, or store a URL with http://.',
  },
  'HF-CHANNEL-005': {
    sentence: 'the certificate authority in {path} cannot be read: {reason}',
    hint: 'Put the PEM file at this path on every server, where every user may read it.',
  },
  'HF-CHANNEL-006': {
    sentence: 'the certificate of the receiver is not trusted, so nothing was sent: {reason}',
    hint: 'Use the host name that is in the certificate. If a private authority has issued it, name the file of that authority in ca="…".',
  },
  'HF-CHANNEL-007': {
    sentence: 'the receiver refuses the credentials: {answer}',
    hint: 'Check the user name in cluster.xml, and store the right secret with `holdfast secret NAME`.',
  },
  'HF-CHANNEL-008': {
    sentence: 'the receiver refuses the content of the message: {answer}',
    hint: 'The message is not sent again. Check that the format of the channel is the one that the receiver expects, and look at its filters and size limits.',
  },
  'HF-CHANNEL-009': {
    sentence: 'the receiver has not accepted the message: {answer}',
    hint: 'If this lasts, look at the log of the receiver, and check the URL or the mail addresses.',
  },
  'HF-CHANNEL-010': {
    sentence: 'the receiver answers with a redirect (HTTP {status}), which is never followed',
    hint: 'Store the final URL as the secret. Often it differs only by https:// or by a "/" at the end.',
  },
  'HF-CHANNEL-011': {
    sentence: 'the mail server has put off the mail for {recipients}: {answer}',
    hint: 'The other recipients have the mail. If this lasts, repair the mailbox, or remove the address from <mail>.',
  },
  'HF-CHANNEL-012': {
    sentence: 'the receiver has not confirmed the inform within {limit}',
    hint: 'A receiver is also silent if the community or a passphrase is wrong. Check the secret, the host and the UDP port.',
  },
  'HF-CHANNEL-020': {
    sentence: '{path} cannot be started: {reason}',
    hint: 'Put the program at this path on every server, where every user may execute it. Save a script with Unix line ends.',
  },
  'HF-CHANNEL-021': {
    sentence: '{path} has failed with {end}',
    hint: 'The program must exit with 0 once it has passed the message on. It runs without root.',
  },
  'HF-CHANNEL-022': {
    sentence: '{path} was killed because it had not ended after {limit}',
    hint: 'Give whatever the program waits for a shorter time limit.',
  },
  'HF-CHANNEL-023': {
    sentence: 'journald is not running: {socket} does not exist',
    hint: 'Start systemd-journald. On a server without systemd, use <exec> with a script that calls `logger`.',
  },
} as const;
