# `address` is the address at which the machines reach each other.
servers:
  hosts:
    # The first server creates the cluster, and has the data of the protected service.
    s1: { address: 10.0.0.1 }
    s2: { address: 10.0.0.2 }
  vars:
    # The arguments of one `holdfast protect` for each service.
    protect:
      - smbd --vip 10.0.0.100
    # The arguments of one `holdfast float` for each group of addresses.
    floating:
      - 10.0.0.101 --unit nginx --prefer s2
witness:
  hosts:
    w1: { address: 10.0.0.3 }
