/* SPDX-License-Identifier: Apache-2.0 OR GPL-2.0-only */
#ifndef HOLDFAST_PROBE_MARK_H
#define HOLDFAST_PROBE_MARK_H

/* The SO_MARK of the socket that reserves the port of a probe. */
#define FARM_PROBE_MARK 0x68667062u

#endif
