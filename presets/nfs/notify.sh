#!/bin/sh
# Tells the clients of NFSv3 to reclaim their locks. Each accepts that only from the address that it
# has mounted. The arguments are the virtual IPs, and the script needs its own mount namespace.

# sm-notify refuses an address without a name.
for vip in "$@"; do echo "$vip $vip"; done | cat - /etc/hosts >"$RUNTIME_DIRECTORY/hosts"
mount --bind "$RUNTIME_DIRECTORY/hosts" /etc/hosts || exit

# It forgets each client that it has told, so the further addresses work on copies of its list.
first=$1
shift
for vip in "$@"; do
    mkdir "$RUNTIME_DIRECTORY/$vip"
    # The folders belong to statd. Unlike cp, tar follows no link that replaces one meanwhile.
    tar -cf - -C /var/lib/nfs sm sm.bak state | tar -xf - -C "$RUNTIME_DIRECTORY/$vip"
    sm-notify -f -v "$vip" -P "$RUNTIME_DIRECTORY/$vip"
done
exec sm-notify -f -v "$first"
