/** The architecture of this server's processor, by Debian's name. */
export const architecture: string = process.arch === 'x64' ? 'amd64' : process.arch;
