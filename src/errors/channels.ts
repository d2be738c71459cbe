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
} as const;
