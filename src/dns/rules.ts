/** The safety rules of DNS updates. Tests switch off one at a time, to prove that they would notice its loss. */
export const dnsRules = {
  /** A name is never taken from a later primary. */
  laterClaimStays: true,
  /** A name is never taken from another cluster or module. */
  foreignClaimStays: true,
  /** The DNS server applies an update only if the claims are still those on which it is based. */
  updateHasPrerequisites: true,
  /** An answer counts only if it is signed with the key. */
  answersAreVerified: true,
};

export type DnsRules = Readonly<typeof dnsRules>;
