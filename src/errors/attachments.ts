/** Why the jobs, the sockets or the host name of an application would not move with it. */
const again = 'Run `holdfast protect {module}`';
const orIgnore = '`holdfast protect {module} --ignore {path}` leaves it out.';

export const attachmentErrors = {
  'HF-RISK-130': {
    sentence: 'the cron jobs in {path} have changed, but not on the other server',
    hint: `A change on the primary follows within seconds, unless the secondary's file was edited too. Make sure that the primary has all the jobs that you need. ${again}, which gives them to both servers. On a server that was restored from a backup, stop the module and run \`holdfast sync {module}\` instead.`,
  },
  'HF-RISK-131': {
    sentence: '{unit} works for the application, but would not move with it',
    hint: `${again}, which adds it. ${orIgnore}`,
  },
  'HF-RISK-132': {
    sentence: 'a job of the application uses {path}, which the other server may lack',
    hint: `${again}, which keeps it equal. ${orIgnore}`,
  },
  'HF-RISK-133': {
    sentence: 'cron does not run, so a takeover would end the jobs of {module}',
    hint: 'Install cron on that server, and run `systemctl enable --now cron`.',
  },
  'HF-RISK-134': {
    sentence: '{path} is named after the host, and the other server has another name',
    hint: `${again}, which restarts the application with one host name for both servers. ${orIgnore}`,
  },
  'HF-RISK-135': {
    sentence: '{unit} does not load the library that shows it the host name {name}',
    hint: 'Check that /usr/lib/holdfast-host-name.so exists, and that nothing resets LD_PRELOAD. Or set that name in the configuration of the application, and accept this risk.',
  },
  'HF-RISK-136': {
    sentence: 'the primary of {module} has not sent its cron jobs yet',
    hint: `This ends within a minute. ${again} to send them now, or to see the cause.`,
  },
  'HF-RISK-137': {
    sentence: 'a cron job in {path} works on the data of {module}, but moves with another module',
    hint: "On that module's primary, remove the job. On the primary of {module}, add it with the name {module} in its guard.",
  },
  'HF-RISK-138': {
    sentence: 'the application uses {unit}, which would not move with it',
    hint: 'Run `holdfast protect {module} {unit}`. If each server may have its own, or the application can do without it, accept this risk.',
  },
  'HF-RISK-139': {
    sentence: 'the application uses a container of {unit}, which would not move with it',
    hint: 'Give the container a unit of its own, as docs/operate/docker.md describes, and add that. If each server may have its own, accept this risk.',
  },
} as const;
