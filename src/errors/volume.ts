/** Errors of the area HF-VOLUME: volumes that cannot be created, mounted or given back. */
export const volumeErrors = {
  'HF-VOLUME-001': {
    sentence: 'the volume {dir} cannot be used: {reason}',
    hint: 'Remove that cause, and start the module again. `holdfast protect --volume` moves existing files into a volume.',
    http: 409,
  },
  'HF-VOLUME-002': {
    sentence: 'the volume {dir} has failed: {reason}',
    hint: '`dmesg` may have the details. If the file system is damaged, stop the module on both servers, and run `e2fsck` on the image of the last primary.',
    http: 409,
  },
  'HF-VOLUME-003': {
    sentence: '{dir} cannot become a volume on {node}: {problem}',
    hint: '{remedy}',
    http: 409,
  },
  'HF-VOLUME-004': {
    sentence:
      'the files of the volume {dir} need {needed} as a plain directory, but {node} has only {free} free there',
    hint: 'Free up space there, and repeat the command. The image can be removed only after its files have been copied.',
    http: 409,
  },
  'HF-VOLUME-005': {
    sentence: 'a volume cannot be combined with the <notreplicated> on line {other}',
    hint: 'Those rules apply to all directories of a module. Remove them, or use <replicated> instead of <volume>.',
  },
  'HF-VOLUME-006': {
    sentence: '{attribute}="{value}" of <volume>: {reason}',
    hint: 'Write the absolute path of the directory, as `realpath` prints it.',
  },
  'HF-VOLUME-007': {
    sentence:
      'the files of {dir} do not fit into a volume of {size}, which holds one file for each 8 KiB at most; give a larger --volume-size',
    hint: 'Without that option, the volume gets room for twice its files.',
    http: 409,
  },
} as const;
