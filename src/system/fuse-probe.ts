/** The arguments with which `unshare` tries to mount a FUSE file system. No other process sees the mount. */
export const fuseProbe = [
  '--mount',
  'sh',
  '-c',
  '[ -c /dev/fuse ] && mount -cin -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0 probe /tmp 3<>/dev/fuse',
] as const;
