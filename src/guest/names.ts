/** The names and places that follow from the name of a guest. */
export const guestPreset = 'libvirt';

/** Other names would need escaping in units and scripts. */
export const isGuestName = (name: string): boolean => /^\w[\w.-]{0,99}$/.test(name);

export const unitOf = (guest: string): string => `holdfast-vm-${guest}.service`;

/** Returns the guest that one of these units runs. */
export const guestOf = (units: string): string | undefined =>
  /(?:^|[\s,])holdfast-vm-(\S+)\.service/.exec(units)?.[1];

/** The replicated folder that a guest gets beside its disks. */
export const folderNameOf = (guest: string): string => `holdfast-${guest}`;

/** It exists while the module lets the guest run on this server. The preset's hook and unit know it too. */
export const permitOf = (guest: string): string => `/run/holdfast-vm/${guest}`;

export const libvirtFilesOf = (guest: string) => ({
  definition: `/etc/libvirt/qemu/${guest}.xml`,
  autostart: `/etc/libvirt/qemu/autostart/${guest}.xml`,
  /** It exists while the guest runs. */
  status: `/run/libvirt/qemu/${guest}.xml`,
  snapshots: `/var/lib/libvirt/qemu/snapshot/${guest}`,
});
