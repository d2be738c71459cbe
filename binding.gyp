# One target per engine, so that a missing kernel library stops one engine and not the others.
# Each folder's own .gypi lists its sources; addon.cc is the only file there that sees napi.h.
{
  'includes': [
    'native/hardening.gypi',
    'native/filter/filter.gypi',
    'native/beat/beat.gypi',
    'native/link/link.gypi',
    'native/capture/capture.gypi',
    'native/process/process.gypi',
    'native/replica/replica.gypi',
    'native/witness/witness.gypi',
    'native/probe/probe.gypi',
    'native/observer/observer.gypi',
    'native/mosquitto/mosquitto.gypi',
    'native/host_name/host_name.gypi',
    'native/lab/lab.gypi',
    'native/lab/replica/replica_tool.gypi',
    'native/test/tools/tools.gypi',
  ],
}
