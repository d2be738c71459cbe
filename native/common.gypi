# Flags that every native target shares. -g1: functions and lines, which a backtrace needs; all of -g would
# take a quarter of the compiler's time. The prefix map makes a build the same in every folder.
{
  'cflags!': ['-fno-exceptions', '-fno-rtti', '-O3'],
  'cflags_cc!': ['-fno-exceptions', '-std=gnu++17', '-std=gnu++20'],
  'cflags': ['-O2', '-g1', '-fvisibility=hidden', '-Wall', '-Wextra', '-Wshadow', '-Wconversion', '-Werror',
             '-I<(module_root_dir)/native', '-ffile-prefix-map=<(module_root_dir)=.'],
  'cflags_cc': ['-std=c++20', '-fno-exceptions'],
  'defines': ['_GNU_SOURCE'],
  'conditions': [
    ['sanitize!=""', {
      'cflags': ['-fsanitize=<(sanitize)', '-fno-omit-frame-pointer', '-fno-sanitize-recover=all'],
      'ldflags': ['-fsanitize=<(sanitize)'],
    }],
  ],
}
