/** The contract of the presets, with the applications of Debian 13. */
import { contract } from '../support/lab/contract/contract.ts';
import { presetRows } from '../support/lab/contract/rows.ts';
import { movedMail } from '../support/lab/contract/service-rows.ts';
import { TrixieHost } from './trixie-host.ts';

const { nginx, apache, haproxy, samba, mosquitto, podman, gateway } = presetRows;
const rows = { nginx, apache, haproxy, mail: movedMail(13), samba, mosquitto, podman, gateway };

contract('preset', rows, TrixieHost);
