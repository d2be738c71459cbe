# The flags of Debian 13 with `hardening=+all`. They apply to every target of binding.gyp, and
# tools/lib/build.mjs compiles the addons of other packages with them.
{
  'variables': {
    'sanitize%': '',
  },
  'target_defaults': {
    'cflags': ['-fstack-protector-strong', '-fstack-clash-protection', '-Wformat', '-Werror=format-security',
               '-U_FORTIFY_SOURCE'],
    'ldflags': ['-Wl,-z,relro', '-Wl,-z,now'],
    'conditions': [
      # Sanitizers do not intercept the fortified functions.
      ['sanitize==""', {'cflags': ['-D_FORTIFY_SOURCE=2']}],
      ['target_arch=="x64"', {'cflags': ['-fcf-protection']}],
      ['target_arch=="arm64"', {'cflags': ['-mbranch-protection=standard']}],
    ],
    'target_conditions': [
      # node-gyp compiles everything with -fPIC.
      ['_type=="executable"', {'ldflags': ['-pie']}],
    ],
  },
}
