/** Errors about modules that run after or with another one. */
export const dependencyErrors = {
  'HF-CONFIG-460': {
    sentence: 'modules would wait for each other in a circle: {path}',
    hint: 'Remove one of these <module> checks.',
  },
  'HF-CONFIG-461': {
    sentence:
      '{module} cannot run with {other}, because they are not mirrors on the same two servers',
    hint: 'Use run="after". Or leave out `run`, so that the module waits for {other} on each server.',
  },
  'HF-CONFIG-462': {
    sentence: '{module} already runs with {other}, and can follow only one module',
    hint: 'Form a chain, in which each module runs with the one that starts before it.',
  },
  'HF-CONFIG-463': {
    sentence: '<module run="{run}"> cannot have {what}',
    hint: 'Remove it. Holdfast always knows where the other module serves.',
  },
  'HF-CONFIG-464': {
    sentence: '{module} is to run with {other}, which is not configured on this server',
    hint: 'Correct the name, or install and configure {other} first.',
  },
  'HF-TOGETHER-001': {
    sentence: '{module} runs with {other}, and could not follow it: {reason}',
    hint: 'Remove the cause, or accept the risk to {module} with `holdfast swap --force {other}`.',
    http: 409,
  },
  'HF-TOGETHER-002': {
    sentence: '{other} was moved to {node}, but {module} does not serve there: {reason}',
    hint: 'If {module} has failed there, both go back by themselves. `holdfast why {module} -H {node}` has the details.',
    http: 409,
  },
  'HF-TOGETHER-003': {
    sentence: '{module} moves only with {other}, so `swap nosync` cannot keep its copy as it is',
    hint: 'Stop {module} on its primary, and run `holdfast swap {other}`.',
    http: 409,
  },
} as const;
